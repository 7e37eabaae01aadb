muster_integration(archive package publish released released_data released_flow released_names
                   released_import released_steps)
muster_nightly(integration.package) # needs Docker
