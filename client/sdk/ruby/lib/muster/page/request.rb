# frozen_string_literal: true

module Muster
  class Page
    # A browser's request to the mounted page, and whether it may go on to `muster web`.
    class Request
      VIEW_WITH_SLASH = %r{\A/(?!metrics|healthz|readyz)([a-z]+)/\z}
      private_constant :VIEW_WITH_SLASH

      # `route` is the path as muster web will understand it. Only its end counts, since muster web
      # also takes a route after its own --base-path.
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
          [403, "denied", "cross-site requests cannot make changes"]
        elsif malformed?
          [400, "invalid", "the URL must not contain '..' or invalid characters"]
        elsif route.match?(%r{/v1/jobs/[^/]+/(replay|steps)\z}) # these show what --hide hides
          [403, "denied", "step requests must be sent directly to muster web"]
        elsif holds_thread?
          [400, "invalid", "requests that wait for jobs or submit them in bulk " \
                           "must be sent directly to muster web"]
        elsif route.end_with?("/v1/session") && verb != "GET"
          [403, "denied", "sign-in and sign-out are handled by the host application"]
        elsif body.to_s.bytesize > MAX_BODY
          [413, "too_big", "the request body is larger than 16 MiB"]
        end
      end

      # Whether this is the mount point without a final slash, which the page's relative links need.
      def bare? = route.empty? && !original_path.end_with?("/")

      # The address of the page's start view, to which a bare request is redirected.
      def home_url = "#{@env["SCRIPT_NAME"]}/home#{"?#{@query}" unless @query.empty?}"

      # Where to redirect an address from which the page's relative links would fail, or nil.
      def redirect_target
        return home_url if bare?

        view = original_path.end_with?("/") && "#{route}/"[VIEW_WITH_SLASH, 1]
        "../?view=#{view}#{"&#{@query}" unless @query.empty?}" if view
      end

      # The path and query for muster web. `brief` makes a job's stream of events end at once, so
      # that it holds no thread; the browser then resumes it.
      def target
        query = @query.split("&")
        if route.match?(%r{/v1/jobs/[^/]+/events\z})
          query = query.reject { unescape(_1) =~ /\Abrief\b/ } << "brief=true"
        end
        path = route.empty? ? @path : @path.chomp("/")
        query.empty? ? path : "#{path}?#{query.join("&")}"
      end

      def body = (@body ||= @env["rack.input"]&.read(MAX_BODY + 1).to_s unless verb == "GET")

      private

      # Rails adds and removes final slashes in PATH_INFO.
      def original_path = (@env["ORIGINAL_FULLPATH"] || @path).b[/[^?]*/]

      def holds_thread?
        route.end_with?("/v1/jobs/bulk") || @query.split(/[&;]/).any? { unescape(_1) =~ /\Await\b/ }
      end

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
        return site == "same-origin" if site && site != "none" # a proxy may have changed Host
        return !site.nil? if origin.nil? || origin == "null"

        hosts = @env.values_at("HTTP_HOST", "HTTP_X_FORWARDED_HOST").compact
        hosts.map { _1.b.downcase[/[^,]*/].sub(/:(80|443)\z/, "") }
             .include?(origin.b.downcase[%r{\Ahttps?://(.+)\z}, 1])
      end
    end
  end
end
