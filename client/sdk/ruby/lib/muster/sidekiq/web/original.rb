# frozen_string_literal: true

module Muster
  module Sidekiq
    module Web
      # Sidekiq's own Rack application. It serves plugins' tabs with its assets and CSRF protection,
      # and answers an unknown path with `X-Cascade: pass`, so that Rails tries its later routes.
      # @api private
      module Original
        Checks.check_methods(::Sidekiq::Web, :build)

        APPLICATION = MAJOR >= 8 ? ::Sidekiq::Web::Application : ::Sidekiq::WebApplication
        ROUTES = MAJOR >= 8 ? APPLICATION.new(::Sidekiq::Web) : APPLICATION
        FILE, = APPLICATION.const_source_location(:REDIS_KEYS) # a plugin may open the class first
        METHODS = %w[GET HEAD POST PUT PATCH DELETE].freeze

        class << self
          # Yields instead of serving one of Sidekiq's own pages, which look for jobs in Redis.
          def call(env)
            return Router.text_response(400, "Invalid method or path.\n") unless routable?(env)

            action = ROUTES.match(env)
            return yield if action && replaced?(action, env)

            # Sidekiq raises without a session, which only a tab needs.
            app.call(action ? env : { "rack.session" => {} }.merge(env))
          end

          private

          # Sidekiq's router raises for other requests.
          def routable?(env)
            path = ::Rack::Utils.unescape(env["PATH_INFO"])
            METHODS.include?(env["REQUEST_METHOD"]) && path.valid_encoding?
          rescue ArgumentError
            false
          end

          # The language menu is part of every tab.
          def replaced?(action, env)
            action.block.source_location&.first == FILE && env["PATH_INFO"] != "/change_locale"
          end

          # The request has already passed the middleware from Sidekiq::Web.use.
          def app
            @app ||= if MAJOR >= 8
                       ::Sidekiq::Web.new.send(:build, without_middleware(::Sidekiq::Web.configure))
                     else
                       without_middleware(::Sidekiq::Web.new).send(:build)
                     end
          end

          def without_middleware(owner)
            owner.dup.tap { |copy| copy.define_singleton_method(:middlewares) { [] } }
          end
        end
      end
    end
  end
end
