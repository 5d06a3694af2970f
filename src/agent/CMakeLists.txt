# From the bottom up: each directory uses only those before it.
foreach(directory dns stall common shim task store replicas volumes images prepare host names network lifecycle shortages engine link backups drills steps halt history api)
  add_subdirectory(${directory})
endforeach()
conclave_directory(conclave_agent LIBS conclave_agent_api conclave_agent_backups conclave_agent_drills conclave_agent_steps conclave_agent_halt conclave_agent_shortages conclave_agent_stall)
