<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>pharos.test</groupId>
    <artifactId>drivers</artifactId>
    <version>1</version>
  </parent>
  <artifactId>skywalking</artifactId>
  <properties>
    <driver>SkyWalking</driver>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.skywalking</groupId>
      <artifactId>cluster-nacos-plugin</artifactId>
      <version>10.1.0</version>
    </dependency>
    <dependency>
      <groupId>org.apache.skywalking</groupId>
      <artifactId>configuration-nacos</artifactId>
      <version>10.1.0</version>
    </dependency>
  </dependencies>
</project>
