<?xml version="1.0" encoding="UTF-8"?>
<!-- The applications that host the client in packaging_test.py. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>test</groupId>
  <artifactId>hosts</artifactId>
  <version>0</version>
  <packaging>pom</packaging>
  <modules>
    <module>grpc-old</module>
    <module>grpc-new</module>
    <module>jetcd</module>
    <module>shaded</module>
  </modules>
  <build>
    <directory>${chubby.build}/${project.artifactId}</directory>
  </build>
</project>
