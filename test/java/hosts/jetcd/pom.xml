<?xml version="1.0" encoding="UTF-8"?>
<!-- The client of etcd, with the gRPC, Netty and protobuf that it selects. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>test</groupId>
    <artifactId>hosts</artifactId>
    <version>0</version>
  </parent>
  <artifactId>jetcd</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.etcd</groupId>
      <artifactId>jetcd-core</artifactId>
      <version>0.8.8</version>
    </dependency>
  </dependencies>
</project>
