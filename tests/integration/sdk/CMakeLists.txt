muster_integration(conformance nextjs readme sdk_command sdk_page sdk_unit)
