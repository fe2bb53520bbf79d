<?xml version="1.0" encoding="UTF-8"?>
<!--
  Names the jars of Apache Avro, with which the tests compare kaas's schema registry. Nothing is built
  from this file; e2e/kafka/fetch copies what it names into a cache directory.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>kaas.e2e</groupId>
  <artifactId>avro-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.avro</groupId>
      <artifactId>avro</artifactId>
      <version>1.12.2</version>
    </dependency>
  </dependencies>
</project>
