<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.rollcall</groupId>
    <artifactId>aot</artifactId>
    <version>${revision}</version>
    <relativePath>pom.xml</relativePath>
  </parent>
  <artifactId>aot-3.5</artifactId>

  <properties>
    <spring-boot.version>3.5.16</spring-boot.version>
    <release-train.version>2025.0.0</release-train.version>
  </properties>
</project>
