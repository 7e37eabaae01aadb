muster_integration(authorisation handshakes key_change keys revocation tenants)
if(MUSTER_WEB)
  muster_integration(key_variable rejected_key)
endif()
