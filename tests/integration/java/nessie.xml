<project xmlns="http://maven.apache.org/POM/4.0.0">
    <modelVersion>4.0.0</modelVersion>
    <groupId>weir</groupId>
    <artifactId>nessie</artifactId>
    <version>1</version>
    <dependencies>
        <!-- The whole server in one jar. Maven Central does not have that of the latest release. -->
        <dependency>
            <groupId>org.projectnessie.nessie</groupId>
            <artifactId>nessie-quarkus</artifactId>
            <version>0.99.0</version>
            <classifier>runner</classifier>
            <exclusions>
                <exclusion>
                    <groupId>*</groupId>
                    <artifactId>*</artifactId>
                </exclusion>
            </exclusions>
        </dependency>
    </dependencies>
</project>
