<?xml version="1.0" encoding="UTF-8"?>
<!--
  Names the jars of MirrorMaker 2 for the scenario mirror-cpu. docs/benchmarks.md names its version.
  Nothing is built from this file; `worker` copies what it names into a cache directory.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>kaas.bench</groupId>
  <artifactId>mirrormaker-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-mirror</artifactId>
      <version>4.1.0</version>
    </dependency>
    <!-- Without this binding, MirrorMaker would not say why it fails. -->
    <dependency>
      <groupId>org.apache.logging.log4j</groupId>
      <artifactId>log4j-slf4j-impl</artifactId>
      <version>2.26.1</version>
    </dependency>
  </dependencies>
</project>
