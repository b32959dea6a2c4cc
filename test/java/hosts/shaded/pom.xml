<?xml version="1.0" encoding="UTF-8"?>
<!-- Packs the application and the client into one jar, without any resource transformer. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>test</groupId>
    <artifactId>hosts</artifactId>
    <version>0</version>
  </parent>
  <artifactId>shaded</artifactId>
  <build>
    <plugins>
      <!-- The client uses the same versions, so nothing more is downloaded. -->
      <plugin><artifactId>maven-resources-plugin</artifactId><version>3.5.0</version></plugin>
      <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version></plugin>
      <plugin><artifactId>maven-surefire-plugin</artifactId><version>3.7.0</version></plugin>
      <plugin><artifactId>maven-jar-plugin</artifactId><version>3.5.1</version></plugin>
      <plugin>
        <artifactId>maven-shade-plugin</artifactId>
        <version>3.6.2</version>
        <executions>
          <execution>
            <goals><goal>shade</goal></goals>
            <configuration>
              <extraJars>
                <jar>${chubby.build}/app.jar</jar>
                <jar>${chubby.jar}</jar>
              </extraJars>
              <outputFile>${chubby.build}/shaded.jar</outputFile>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
