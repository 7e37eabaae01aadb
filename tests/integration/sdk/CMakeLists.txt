muster_integration()
