# frozen_string_literal: true

module Muster
  module ActiveJob
    # Loads the jobs that gems have only declared with `autoload`. Most other entries must stay
    # unloaded, since they take time or need gems that are missing, so the source text decides.
    module Autoloads
      JOB = /^ *(class +\S+(Job *<| *<.*(Job|_job)\b)|include +(::)?Muster::Job)/
      HEAD = 16 << 10 # bytes of a file, within which its class begins
      CONSTANTS, AUTOLOAD = %i[constants autoload?].map { Module.instance_method(_1) }

      class << self
        # Repeats until no job is left, since a loaded namespace brings autoloads of its own.
        def load_jobs
          seen = {}.compare_by_identity
          seen[::ActiveJob::QueueAdapters] = true # their wrappers are for other systems
          until (owners = ObjectSpace.each_object(Module).reject { seen.key?(_1) }).empty?
            owners.each { seen[_1] = true }
            jobs = owners.flat_map { |owner| autoloaded_jobs(owner).map { [owner, _1] } }
            break if jobs.empty?

            jobs.each { |owner, name| load_constant(owner, name) }
          end
        end

        private

        def autoloaded_jobs(owner)
          CONSTANTS.bind_call(owner, false).select do |name|
            path = AUTOLOAD.bind_call(owner, name, false)
            path && files_of_autoload(path).any? { File.binread(_1, HEAD)&.match?(JOB) }
          end
        end

        # The file of an autoload, and the files in the folder of its namespace.
        def files_of_autoload(path)
          _, file = $LOAD_PATH.resolve_feature_path(path)
          folder = (file || path).delete_suffix(".rb")
          [*file, *Dir.glob("**/*.rb", base: folder).map { "#{folder}/#{_1}" }]
            .select { File.file?(_1) && File.readable?(_1) }
        rescue LoadError
          []
        end

        def load_constant(owner, name)
          owner.const_get(name, false)
        rescue ScriptError, StandardError => e
          warn "muster: #{owner}::#{name} cannot be loaded, so its jobs will stay queued: " \
               "#{e.message[/.*/]}"
        end
      end
    end
  end
end
