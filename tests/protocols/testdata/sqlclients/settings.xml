<?xml version="1.0" encoding="UTF-8"?>
<!-- Takes everything from Maven Central, also what names another repository. -->
<settings>
  <mirrors>
    <mirror>
      <id>only-central</id>
      <mirrorOf>*,!central</mirrorOf>
      <url>https://repo.maven.apache.org/maven2</url>
    </mirror>
  </mirrors>
</settings>
