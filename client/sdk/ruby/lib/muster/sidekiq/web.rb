# frozen_string_literal: true

module Muster
  module Sidekiq
    # Serves muster's page at the route of Sidekiq::Web, whose own page would show no jobs.
    # @api private
    module Web
      autoload :Original, "#{__dir__}/web/original"
      autoload :Router, "#{__dir__}/web/router"

      SWITCHED_OFF = <<~TEXT
        Sidekiq::Web cannot show jobs stored in muster. To serve muster's web page here instead, set
        MUSTER_SIDEKIQ_WEB=on. First check that this route requires a login: the page can read,
        submit and delete jobs in all queues. You can also mount Muster::Page yourself.
      TEXT
      HAS_HOOKS = <<~TEXT
        Cannot serve muster's web page here because it would bypass Sidekiq::Web's `before` hooks,
        which may handle authentication. Convert the hooks to middleware (Sidekiq::Web.use), or
        mount Muster::Page yourself.
      TEXT

      @stacks = {}

      class << self
        # Runs for each request, so that middleware applies however late it is added. Until then,
        # the stack is reused, since it may keep sessions in memory.
        def build_app(middlewares)
          return refusal(SWITCHED_OFF) unless switched_on?
          return refusal(HAS_HOOKS) if before_hooks?

          key = middlewares.map(&:object_id)
          @stacks[key] ||= build_stack(middlewares)
        end

        private

        def build_stack(middlewares)
          builder = ::Rack::Builder.new(Router)
          middlewares.each { |arguments, block| builder.use(*arguments, &block) }
          builder.to_app
        end

        def refusal(text)
          ->(_env) { Router.text_response(501, text) }
        end

        def switched_on?
          Muster.config.read_env_flag("MUSTER_SIDEKIQ_WEB", default: development?)
        end

        def before_hooks? = MAJOR < 8 && ::Sidekiq::WebApplication.befores.any?

        # Rails.env and Puma's RACK_ENV also say "development" on a server where nothing is set, so
        # they can only rule it out.
        def development?
          declared = ENV.values_at("APP_ENV", "RAILS_ENV").compact
          others = [ENV.fetch("RACK_ENV", nil), Sidekiq.environment].compact
          declared.any? && (declared + others).all?("development")
        end
      end

      # Replaces `app` rather than `call`, which an application may have wrapped in a login.
      def app
        return super unless Sidekiq.enabled?

        stack = MAJOR >= 8 ? self.class.middlewares : middlewares
        Web.build_app(stack)
      end

      Plugins.on_load("Sidekiq::Web") { |web| web.prepend(self) }
    end
  end
end
