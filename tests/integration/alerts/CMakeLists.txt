if(MUSTER_ALERTS AND MUSTER_WEB)
  muster_integration(alerts_actions)
endif()
