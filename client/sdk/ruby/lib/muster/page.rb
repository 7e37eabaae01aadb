# frozen_string_literal: true

module Muster
  # The web page as a Rack application: a proxy for `muster web` behind the application's login.
  # It passes on no request that would hold a thread for long.
  #
  #   mount Muster::Page.new(user: ->(env) { env["warden"].user(:admin)&.email }) => "/admin/jobs"
  class Page
    MAX_BODY = 16 << 20 # muster web's default
    TIMEOUT = 30 # seconds
    REQUEST_HEADERS = { "Content-Type" => "CONTENT_TYPE", "Last-Event-ID" => "HTTP_LAST_EVENT_ID",
                        "Idempotency-Key" => "HTTP_IDEMPOTENCY_KEY",
                        "Accept-Encoding" => "HTTP_ACCEPT_ENCODING" }.freeze
    RESPONSE_HEADERS = %w[Allow Cache-Control Content-Encoding Content-Security-Policy Content-Type
                          Muster-Missing-Shards Referrer-Policy Retry-After Vary
                          X-Content-Type-Options].freeze

    # Builds a Rack response. Rack 3 needs header names in lower case, which Rack 2's middleware
    # would overlook.
    def self.build_response(status, headers = {}, body = nil)
      headers = { "Cache-Control" => "no-store", **headers }
      [status, defined?(::Rack::Headers) ? headers.transform_keys(&:downcase) : headers, [*body]]
    end

    # `user` gets the Rack environment of each request, and returns a name, or nil for 404.
    def initialize(user:, token: nil)
      unless user.respond_to?(:call)
        raise Error, "the user option must be a lambda that returns a username or nil"
      end

      @user = user
      @token = token
    end

    # Keeps the token out of `rails routes` and error pages.
    def inspect = "#<#{self.class}>"

    def call(env)
      # The session is not saved, or a late answer to a poll would undo a sign-out.
      session_options = env["rack.session.options"]
      session_options[:skip] = true if session_options
      user = @user.call(env)
      return problem_response(404, "not_found", "not found") if !user || user == ""
      unless user in String
        raise Error, "the user callback must return a username or nil, got #{user.class}"
      end

      request = Request.new(env)
      refusal = request.refusal
      return problem_response(*refusal) if refusal
      return build_response(302, "Location" => request.redirect_target) if request.redirect_target
      return build_response(204) if request.route.end_with?("/v1/events")

      forward(request, headers_to_forward(env, user))
    end

    private

    def headers_to_forward(env, user)
      name = Values.to_utf8(user).b.gsub(/[^\w.~-]/) { format("%%%02X", _1.ord) }
      passed = REQUEST_HEADERS.transform_values { env[_1].to_s.b[/\A[ -~]+\z/] }
      { **passed.compact, "Muster-User" => name }
    end

    def forward(request, headers)
      response = http_client.exchange_with_failover(request.verb, request.target,
                                                    HTTP::Deadline.new(TIMEOUT),
                                                    body: request.body, token: @token, headers:)
      if %w[401 421].include?(response.code)
        raise Error.new("muster web rejected the application's token; set MUSTER_API_TOKEN, " \
                        "or pass `token:` to Muster::Page.new", code: "denied")
      end
      passed = RESPONSE_HEADERS.to_h { [_1, response[_1]] }.compact
      passed["Cache-Control"] &&= passed["Cache-Control"].sub("public", "private")
      build_response(response.code.to_i, passed, response.body)
    rescue Error => e
      problem_response(502, e.code, e.message)
    end

    # Returns this process's HTTP client, since a forked child needs connections of its own.
    def http_client
      @http = { Process.pid => HTTP.new(Muster.config) } unless @http&.key?(Process.pid)
      @http[Process.pid]
    end

    def problem_response(status, code, detail)
      build_response(status, { "Content-Type" => "application/problem+json" },
                     JSON.generate({ status:, code:, detail: Values.to_utf8(detail) }))
    end

    def build_response(...) = Page.build_response(...)
  end
end

require_relative "page/request"
