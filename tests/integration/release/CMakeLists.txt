muster_integration(package released)
