<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>${chubby.group}</groupId>
    <artifactId>chubby-parent</artifactId>
    <version>0.9.0</version>
  </parent>

  <artifactId>chubby-spring-boot</artifactId>
  <description>Spring Boot auto-configuration, health indicator, metrics and LockRegistry</description>

  <properties>
    <module.name>chubby.spring</module.name>
    <!-- The jar is compiled for Spring Boot 3, and also runs on Spring Boot 4. -->
    <boot.version>3.5.16</boot.version>
    <integration.version>6.5.10</integration.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>${project.groupId}</groupId>
      <artifactId>chubby-client</artifactId>
      <version>${project.version}</version>
    </dependency>
    <!-- The application chooses its own version of Spring. -->
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-autoconfigure</artifactId>
      <version>${boot.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.springframework.integration</groupId>
      <artifactId>spring-integration-core</artifactId>
      <version>${integration.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>io.micrometer</groupId>
      <artifactId>micrometer-core</artifactId>
      <version>1.15.12</version>
      <scope>provided</scope>
    </dependency>

    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-actuator-autoconfigure</artifactId>
      <version>${boot.version}</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <parameters>true</parameters>
          <!-- The processor describes the properties for completion in IDEs. -->
          <proc combine.self="override"/>
          <annotationProcessorPaths>
            <path>
              <groupId>org.springframework.boot</groupId>
              <artifactId>spring-boot-configuration-processor</artifactId>
              <version>${boot.version}</version>
            </path>
          </annotationProcessorPaths>
          <compilerArgs combine.children="append">
            <!-- The processor does not claim the annotations that it reads. -->
            <arg>-Xlint:-processing</arg>
            <arg>-Xdoclint/package:chubby.spring</arg>
          </compilerArgs>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
