<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Conclave master</short>
  <description>The HTTP API, the masters' own links, and the links of agents.</description>
  <port protocol="tcp" port="5050"/>
  <port protocol="tcp" port="5060"/>
  <port protocol="tcp" port="5061"/>
</service>
