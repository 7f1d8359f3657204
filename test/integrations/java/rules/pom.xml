<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>pharos.test</groupId>
  <artifactId>rules</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <!-- Each product has its own module, because the products need different versions of the same libraries. -->
  <modules>
    <module>poms/sentinel.xml</module>
    <module>poms/dubbo.xml</module>
    <module>poms/gateway.xml</module>
    <module>poms/parsers.xml</module>
  </modules>
  <properties>
    <maven.compiler.source>25</maven.compiler.source>
    <maven.compiler.target>25</maven.compiler.target>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  <build>
    <directory>${env.OUT}/${project.artifactId}</directory>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
        <configuration>
          <!-- javac finds the shared classes on the source path. -->
          <includes><include>check/${driver}.java</include></includes>
          <compileSourceRoots><root>${basedir}/../src</root><root>${basedir}/../../drivers/src</root></compileSourceRoots>
          <proc>none</proc>
        </configuration>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <configuration>
          <includeScope>runtime</includeScope>
          <outputFile>${project.build.directory}/classpath</outputFile>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
