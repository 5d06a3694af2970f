<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Conclave agent</short>
  <description>The agent's HTTP port, the tunnel between the machines of stacks, and replicated volumes.</description>
  <port protocol="tcp" port="5051"/>
  <port protocol="tcp" port="30900-30999"/>
  <port protocol="udp" port="4789"/>
</service>
