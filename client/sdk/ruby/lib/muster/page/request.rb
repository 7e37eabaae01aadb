# frozen_string_literal: true

module Muster
  class Page
    # A browser's request to the mounted page, and whether it may go on to `muster web`.
    class Request
      # `route` is the path as muster web will understand it.
      attr_reader :verb, :route

      def initialize(env)
        @env = env
        @verb = env["REQUEST_METHOD"].sub(/\AHEAD\z/, "GET") # the server drops the body
        @path, @query = env.values_at("PATH_INFO", "QUERY_STRING").map { _1.to_s.b }
        @route = unescape(@path).squeeze("/").chomp("/")
      end

      # The status, code and detail with which to refuse the request, or nil.
      def refusal
        if verb != "GET" && !same_origin?
          [403, "denied", "pages of other sites cannot change anything here"]
        elsif malformed? then [400, "invalid", "the address has .. or a character that is invalid"]
        elsif route == "/v1/jobs/bulk" || @query.split(/[&;]/).any? { unescape(_1) =~ /\Await\b/ }
          [400, "invalid", "the mounted page passes on neither wait= nor bulk submits"]
        elsif route == "/v1/session" && verb != "GET"
          [403, "denied", "sign in and out in the application"]
        elsif body.to_s.bytesize > MAX_BODY then [413, "too_big", "the body is larger than 2 MiB"]
        end
      end

      # Whether this is the mount point without a final slash, which the page's relative links need.
      # Rails adds the slash to PATH_INFO, so the original path decides.
      def bare?
        route.empty? && !(@env["ORIGINAL_FULLPATH"] || @path).b[/[^?]*/].end_with?("/")
      end

      # The address of the page's start view, to which a bare request is redirected.
      def home_url = "#{@env["SCRIPT_NAME"]}/home#{"?#{@query}" unless @query.empty?}"

      # The path and query for muster web. `brief` makes a job's stream of events end at once, so
      # that it holds no thread; the browser then resumes it.
      def target
        query = @query.split("&")
        if route.match?(%r{\A/v1/jobs/[^/]+/events\z})
          query = query.reject { unescape(_1) =~ /\Abrief\b/ } << "brief=true"
        end
        query.empty? ? @path : "#{@path}?#{query.join("&")}"
      end

      def body = (@body ||= @env["rack.input"]&.read(MAX_BODY + 1).to_s unless verb == "GET")

      private

      def unescape(text) = text.gsub(/%\h\h/) { _1[1, 2].hex.chr }

      # Whether the address is unsafe to pass on. No name in muster has a %, so one that is left
      # after decoding means that the path was encoded twice.
      def malformed?
        (@path + @query).match?(/[^!-~]|#/) || route.match?(%r{[^!-~]|[%\\?]|\A[^/]|/\.\.?(/|\z)})
      end

      # Whether the request comes from a page of this site. Browsers also send the application's
      # cookie with the requests of other sites.
      def same_origin?
        site, origin = @env.values_at("HTTP_SEC_FETCH_SITE", "HTTP_ORIGIN")
        return false if site && !%w[same-origin none].include?(site)
        return !site.nil? if origin.nil? || origin == "null"

        hosts = @env.values_at("HTTP_HOST", "HTTP_X_FORWARDED_HOST").compact
        hosts.map { _1.b.downcase.sub(/:(80|443)\z/, "") }
             .include?(origin.b.downcase[%r{\Ahttps?://(.+)\z}, 1])
      end
    end
  end
end
