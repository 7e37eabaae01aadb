# frozen_string_literal: true

module Muster
  module Sidekiq
    # Adapts or refuses the plugins that look for jobs in Redis. An application may load a plugin
    # before or after muster, so nothing here depends on that order.
    # @api private
    module Plugins
      autoload :UniqueJobs, "#{__dir__}/plugins/unique_jobs"

      LIMITS = "`muster limit set`"
      UNIQUE = "`sidekiq_options muster: { unique_key: ... }`"
      # By the plugin's constant: its name, and what to use instead.
      REFUSED = {
        "Sidekiq::Enterprise" => ["Sidekiq Enterprise", "#{LIMITS} and #{UNIQUE}"],
        "Sidekiq::Pro" =>
          ["Sidekiq Pro", "muster batches (`set(muster: { batch: ... })` and the `after` option)"],
        "Sidekiq::LimitFetch" => ["sidekiq-limit_fetch", "#{LIMITS} or --queue-slots"],
        "Sidekiq::Embedded" => ["Sidekiq.configure_embed", Checks::COMMAND]
      }.freeze
      # By the plugin's constant: the module in plugins/ that adapts it. Its `check` refuses the
      # versions and settings that cannot work.
      ADAPTERS = { "SidekiqUniqueJobs" => :UniqueJobs, "Sidekiq::Throttled" => :Throttled }.freeze
      MODULE_NAME = Module.instance_method(:name) # a class may override its own `name`

      @awaited = {}
      @tracer = TracePoint.new(:class) do |event|
        name = MODULE_NAME.bind_call(event.self)
        callbacks = @awaited.delete(name)
        callbacks&.each { |callback| callback.call(event.self) }
      end

      class << self
        # Runs before each push and at startup, when the plugins are fully loaded.
        def check
          REFUSED.each { |constant, advice| Checks.refuse(*advice) if loaded?(constant) }
          ADAPTERS.each { |constant, adapter| const_get(adapter).check if loaded?(constant) }
        end

        def loaded?(constant) = Object.const_defined?(constant)

        # Yields a class or module: now, or when its definition begins. It has no methods at that
        # point, but a module that is prepended to it also overrides those that come later.
        def on_load(constant, &block)
          return yield Object.const_get(constant) if loaded?(constant)

          @awaited[constant] ||= []
          @awaited[constant] << block
          @tracer.enable unless @tracer.enabled?
        end
      end
    end
  end
end
