<?xml version="1.0" encoding="UTF-8"?>
<!-- An application that names our provider first. spring_test.py sets both versions. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>chubby.test</groupId>
  <artifactId>shedlock-application</artifactId>
  <version>0</version>

  <dependencies>
    <dependency>
      <groupId>chubby</groupId>
      <artifactId>chubby-shedlock</artifactId>
      <version>${own.chubby}</version>
    </dependency>
    <dependency>
      <groupId>net.javacrumbs.shedlock</groupId>
      <artifactId>shedlock-spring</artifactId>
      <version>${own.shedlock}</version>
    </dependency>
  </dependencies>
</project>
