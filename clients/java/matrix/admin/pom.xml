<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.rollcall</groupId>
    <artifactId>matrix</artifactId>
    <version>${revision}</version>
  </parent>
  <artifactId>admin-4.1</artifactId>

  <properties>
    <spring-boot.version>4.1.3</spring-boot.version>
    <release-train.version>2025.1.5</release-train.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-webflux</artifactId>
    </dependency>
    <dependency>
      <groupId>de.codecentric</groupId>
      <artifactId>spring-boot-admin-starter-server</artifactId>
      <version>4.1.5</version>
    </dependency>
  </dependencies>
</project>
