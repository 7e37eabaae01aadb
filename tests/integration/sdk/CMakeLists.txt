muster_integration(conformance django nextjs python rails readme ruby sdk_command sdk_page sdk_unit sidekiq)
