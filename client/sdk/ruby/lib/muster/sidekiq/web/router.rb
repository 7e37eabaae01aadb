# frozen_string_literal: true

module Muster
  module Sidekiq
    module Web
      # A Rack application that serves muster's page, and keeps Sidekiq's addresses working for
      # bookmarks and monitoring.
      # @api private
      module Router
        PAGE = Page.new(user: ->(env) { env["REMOTE_USER"].to_s.b[/.+/] || "Sidekiq::Web" })
        STATES = { "busy" => "running", "retries" => "failing", "scheduled" => "scheduled",
                   "morgue" => "parked" }.freeze
        FIGURES = { processed: :processed, failed: :failed, busy: :workers_size,
                    processes: :processes_size, enqueued: :enqueued, scheduled: :scheduled_size,
                    retries: :retry_size, dead: :dead_size,
                    default_latency: :default_queue_latency }.freeze
        NO_REDIS = { error: "Redis statistics are not available on muster" }.freeze
        NO_TABS = "Plugin tabs are not available because muster's web page replaces Sidekiq::Web.\n"

        class << self
          def call(env)
            path = env["PATH_INFO"].to_s.b.split("/").drop(1)
            method = env["REQUEST_METHOD"]
            return check_health if path.empty? && method == "HEAD"
            return serve_page(env, path) unless %w[GET HEAD].include?(method)

            serve_stats(path) || redirect(env, path) || serve_page(env, path)
          end

          def text_response(status, text)
            Page.build_response(status, { "Content-Type" => "text/plain" }, text)
          end

          private

          def serve_page(env, path)
            # Page never saves the session, but middleware may have stored a login for this view.
            env = env.except("rack.session.options") unless path in ["v1" | "page", *]
            response = PAGE.call(env)

            is_missing_tab = response.first == 404 && ::Sidekiq::Web.tabs.value?(path.first)
            return text_response(501, NO_TABS) if is_missing_tab

            response
          end

          def redirect(env, path)
            segments = path.map { |segment| ::Rack::Utils.unescape_path(segment).b }
            view = view_for(segments)
            return unless view

            Page.build_response(302, "Location" => "#{env["SCRIPT_NAME"]}/#{view}")
          end

          # Sidekiq's address of a single job ends in SCORE-JID.
          def view_for(path)
            case path
            in ["queues", name] then "queue?#{URI.encode_www_form(name:)}"
            in ["queues" | "metrics" | "profiles", *] then "home"
            in [set] if STATES.key?(set) then search_view("state:#{STATES[set]}")
            in [set, key] if STATES.key?(set) then search_view(key.split("-", 2).last)
            else nil
            end
          end

          def search_view(text) = "jobs?#{URI.encode_www_form(q: text)}"

          def serve_stats(path)
            case path
            when %w[stats], %w[dashboard stats] then json_response(overview)
            when %w[stats queues] then json_response(API::Stats.new.queues)
            end
          rescue Error => e
            text_response(502, "#{e.message}\n")
          end

          # Monitors expect this request to fail while jobs cannot be stored.
          def check_health
            status = serve_stats(%w[stats queues]).first
            [status, {}, []]
          end

          def overview
            stats = API::Stats.new
            figures = FIGURES.transform_values { |name| stats.public_send(name) }
            { sidekiq: figures, redis: NO_REDIS, server_utc_time: Time.now.utc.strftime("%T UTC") }
          end

          def json_response(value)
            Page.build_response(200, { "Content-Type" => "application/json" }, JSON.generate(value))
          end
        end
      end
    end
  end
end
