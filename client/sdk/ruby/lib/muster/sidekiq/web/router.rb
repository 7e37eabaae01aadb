# frozen_string_literal: true

module Muster
  module Sidekiq
    module Web
      # A Rack application that serves muster's page, and keeps Sidekiq's addresses working for
      # bookmarks, monitoring and plugins.
      # @api private
      module Router
        PAGE = Page.new(user: ->(env) { env["REMOTE_USER"].to_s.b[/.+/] || "Sidekiq::Web" })
        # These are listed here, so that other routes do not depend on an answer from muster web.
        PAGE_PATHS = %w[home jobs job batches batch orders errors workers schedules queue
                        kinds kind healthz readyz].freeze
        STATES = { "busy" => "running", "retries" => "failing", "scheduled" => "scheduled",
                   "morgue" => "parked" }.freeze
        FIGURES = { processed: :processed, failed: :failed, busy: :workers_size,
                    processes: :processes_size, enqueued: :enqueued, scheduled: :scheduled_size,
                    retries: :retry_size, dead: :dead_size,
                    default_latency: :default_queue_latency }.freeze
        NO_REDIS = { error: "Redis statistics are not available on muster" }.freeze
        REPLACED = "Sidekiq's own pages cannot manage jobs in muster; use muster's web page.\n"

        class << self
          def call(env)
            path = env["PATH_INFO"].to_s.b.split("/").drop(1)
            method = env["REQUEST_METHOD"]
            return check_health if path.empty? && method == "HEAD"
            return PAGE.call(env) if path in ["v1" | "page", *]
            return serve_view(env) if path.empty? || PAGE_PATHS.include?(path.join("/"))
            return serve_read(env, path) if %w[GET HEAD].include?(method)

            Original.call(env) { text_response(501, REPLACED) }
          end

          def text_response(status, text)
            Page.build_response(status, { "Content-Type" => "text/plain" }, text)
          end

          private

          # Page never saves the session, but middleware may have stored a login for this view.
          def serve_view(env) = PAGE.call(env.except("rack.session.options"))

          def serve_read(env, path)
            segments = path.map { |segment| ::Rack::Utils.unescape_path(segment).b }
            view = view_for(segments)
            return redirect(env, view) if view

            serve_stats(path) || Original.call(env) { redirect(env, "home") }
          end

          def redirect(env, view)
            Page.build_response(302, "Location" => "#{env["SCRIPT_NAME"]}/#{view}")
          end

          # Sidekiq's address of a single job ends in SCORE-JID.
          def view_for(path)
            case path
            in ["queues", name] then "queue?#{URI.encode_www_form(name:)}"
            in ["queues"] then "home"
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
