<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.rollcall</groupId>
    <artifactId>gateway</artifactId>
    <version>${revision}</version>
    <relativePath>pom.xml</relativePath>
  </parent>
  <artifactId>gateway-4.1</artifactId>

  <properties>
    <spring-boot.version>4.1.3</spring-boot.version>
    <release-train.version>2025.1.5</release-train.version>
  </properties>
</project>
