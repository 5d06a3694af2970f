<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0
     The jars for the tests of libmesos.so. mvn -P PROFILE -DoutputDirectory=DIR puts one set into DIR. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>conclave</groupId>
  <artifactId>libmesos-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <build>
    <directory>${outputDirectory}</directory>
    <defaultGoal>org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies</defaultGoal>
  </build>
  <profiles>
    <profile>
      <id>mesos-1.11.0</id>
      <dependencies>
        <dependency><groupId>org.apache.mesos</groupId><artifactId>mesos</artifactId><version>1.11.0</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <!-- Not every mirror has the shaded jar of 1.4.3. This makes it from the plain one, as the build of Mesos does. -->
      <id>mesos-1.4.3-shaded</id>
      <dependencies>
        <dependency><groupId>org.apache.mesos</groupId><artifactId>mesos</artifactId><version>1.4.3</version></dependency>
      </dependencies>
      <build>
        <defaultGoal>shade:shade</defaultGoal>
        <plugins>
          <plugin>
            <artifactId>maven-shade-plugin</artifactId>
            <version>3.5.1</version>
            <configuration>
              <createDependencyReducedPom>false</createDependencyReducedPom>
              <outputFile>${outputDirectory}/mesos-1.4.3-shaded-protobuf.jar</outputFile>
              <relocations>
                <relocation><pattern>com.google.protobuf</pattern><shadedPattern>org.apache.mesos.protobuf</shadedPattern></relocation>
              </relocations>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <id>zookeeper</id>
      <dependencies>
        <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.10</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
