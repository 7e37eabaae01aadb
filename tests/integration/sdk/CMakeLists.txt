muster_integration(conformance nextjs readme ruby sdk_command sdk_page sdk_unit)
