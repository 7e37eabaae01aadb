# frozen_string_literal: true

module Muster
  module Sidekiq
    # Refuses what would seem to work on muster, and would not.
    module Checks
      VERSIONS = Gem::Requirement.new(">= 6.4", "< 9.a")
      UPDATE_ADVICE = "update the gem muster-jobs, or remove `require \"muster/sidekiq\"`"
      LIMITS = "`muster limit set`"
      UNIQUE = "`sidekiq_options muster: { unique_key: }`"
      COMMAND = "`muster up -- bundle exec sidekiq`"
      # These read or move jobs within Redis. By constant: the name, and what to use instead.
      PLUGINS = {
        "Sidekiq::Enterprise" => ["Sidekiq Enterprise", "#{LIMITS} and #{UNIQUE}"],
        "Sidekiq::Pro" => ["Sidekiq Pro", "`set(muster: { batch: })` and `after`"],
        "Sidekiq::Throttled" => ["sidekiq-throttled", LIMITS],
        "Sidekiq::LimitFetch" => ["sidekiq-limit_fetch", "#{LIMITS} or --queue-slots"],
        "SidekiqUniqueJobs" => ["sidekiq-unique-jobs", UNIQUE],
        "Sidekiq::Embedded" => ["Sidekiq.configure_embed", COMMAND]
      }.freeze

      # Sidekiq's page would show no jobs. It answers instead of raising, so its route may stay.
      module Web
        TEXT = "Sidekiq::Web cannot show the jobs in muster; use muster's page or Muster::Page\n"

        def call(*) = Sidekiq.enabled? ? [501, { "content-type" => "text/plain" }, [TEXT]] : super
      end

      class << self
        def refuse(what, instead) = raise(Error, "#{what} does not work on muster; use #{instead}")

        def check_version
          return if VERSIONS.satisfied_by?(Gem::Version.new(::Sidekiq::VERSION))

          raise Error, "muster/sidekiq needs Sidekiq 6.4 to 8, not #{::Sidekiq::VERSION}; " \
                       "use one of these, #{UPDATE_ADVICE}"
        end

        # Checks that Sidekiq has the internal methods that muster calls or replaces.
        def check_methods(owner, *names)
          missing = names - owner.instance_methods - owner.private_instance_methods
          return if missing.empty?

          raise Error, "muster/sidekiq needs #{owner}##{missing.first}, which Sidekiq " \
                       "#{::Sidekiq::VERSION} lacks; #{UPDATE_ADVICE}"
        end

        def check_plugins
          PLUGINS.each { |constant, advice| refuse(*advice) if Object.const_defined?(constant) }
        end

        # A plugin either sets a class of its own, or patches that of Sidekiq.
        def check_fetch
          %i[fetch fetch_class scheduled_enq].each do |key|
            refuse("Sidekiq's setting #{key}", "#{LIMITS} for limits") if Sidekiq.settings[key]
          end
          file, = ::Sidekiq::BasicFetch.instance_method(:retrieve_work).source_location
          return if file.end_with?("/sidekiq/fetch.rb")

          refuse("the patch of Sidekiq::BasicFetch in #{file}", "#{LIMITS} for limits")
        end

        # Routes load the page after the initializers, if at all.
        def refuse_web
          return ::Sidekiq::Web.prepend(Web) if defined?(::Sidekiq::Web)

          TracePoint.trace(:class) { _1.disable && refuse_web if defined?(::Sidekiq::Web) }
        end

        def check_at_startup
          CONFIG.on(:startup) do
            check_plugins if Sidekiq.enabled? || UNDER_MUSTER
            next if Sidekiq.enabled? == UNDER_MUSTER

            warn "muster: this process gets no new jobs; for those, run " \
                 "#{UNDER_MUSTER ? "plain `sidekiq`, or unset MUSTER_SIDEKIQ" : COMMAND}"
          end
          return if UNDER_MUSTER

          Muster.before_work { warn "muster: this worker does not run Sidekiq; use #{COMMAND}" }
        end
      end
    end
  end
end
