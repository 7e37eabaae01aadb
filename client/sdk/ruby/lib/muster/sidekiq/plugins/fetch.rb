# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      # Handles the plugins that change how Sidekiq fetches jobs, in a process that fetches none.
      # A reliable fetch is ignored, since muster does its work. Others would silently do nothing.
      # @api private
      module Fetch
        RELIABLE = /ReliableFetch(er)?\z/ # the name of the class
        KNOWN_FILES = %r{/sidekiq/(fetch|throttled/patches/\w+)\.rb\z}
        ADVICE = "use Sidekiq's default fetcher instead (muster automatically recovers jobs " \
                 "after a crash, and provides #{LIMITS} and `muster pause`)".freeze

        # GitLab's fetcher starts a heartbeat as soon as it is set up, which would require a Redis.
        module NoHeartbeat
          def heartbeat = nil
        end

        class << self
          # A plugin either sets a class of its own, or patches that of Sidekiq.
          def check
            %i[fetch fetch_class scheduled_enq].each { |key| check_setting(key) }
            check_patches(::Sidekiq::BasicFetch.instance_method(:retrieve_work))
          end

          private

          def check_setting(key)
            value = Sidekiq.settings[key]
            return unless value

            plugin_class = value.is_a?(Module) ? value : value.class
            name = plugin_class.to_s
            unless RELIABLE.match?(name)
              raise Error, "muster does not support setting Sidekiq's `#{key}` option " \
                           "to #{name}; #{ADVICE}"
            end

            Sidekiq.settings[key] = nil # or Sidekiq would call the fetcher at shutdown
            ::Sidekiq.logger.info("muster: ignoring #{name}; muster has built-in job recovery")
          end

          def check_patches(method)
            file, = method.source_location
            unless KNOWN_FILES.match?(file)
              raise Error, "muster does not support the patch to Sidekiq::BasicFetch " \
                           "in #{file}; #{ADVICE}"
            end

            check_patches(method.super_method) if method.super_method
          end
        end

        Plugins.on_load("Sidekiq::BaseReliableFetch") do |fetcher|
          fetcher.singleton_class.prepend(NoHeartbeat)
        end
      end
    end
  end
end
