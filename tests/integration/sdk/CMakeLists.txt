muster_integration(conformance django nextjs readme ruby sdk_command sdk_page sdk_unit)
