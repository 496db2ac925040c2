<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.rollcall</groupId>
    <artifactId>aot</artifactId>
    <version>${revision}</version>
    <relativePath>pom.xml</relativePath>
  </parent>
  <artifactId>aot-4.2</artifactId>
</project>
