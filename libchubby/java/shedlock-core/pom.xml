<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>chubby</groupId>
    <artifactId>chubby-parent</artifactId>
    <version>0.9.0</version>
  </parent>

  <!-- Of several versions of an artifact, Maven takes the one that is nearest to the application.
       This module puts ours one level further away than that of the application's shedlock-spring.
       An application that names no version of ShedLock still gets this one. -->
  <artifactId>chubby-shedlock-core</artifactId>
  <packaging>pom</packaging>
  <description>The default version of ShedLock for chubby-shedlock</description>

  <dependencies>
    <dependency>
      <groupId>net.javacrumbs.shedlock</groupId>
      <artifactId>shedlock-core</artifactId>
      <version>${shedlock.version}</version>
    </dependency>
  </dependencies>
</project>
