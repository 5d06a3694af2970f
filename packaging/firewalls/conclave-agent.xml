<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Conclave agent</short>
  <description>The agent's HTTP port, and the tunnel between the machines of stacks.</description>
  <port protocol="tcp" port="5051"/>
  <port protocol="udp" port="4789"/>
</service>
