# frozen_string_literal: true

require "minitest/autorun"
require "muster"

# The page as a Rack application. The conformance suite has the rules of the proxy.
class PageTest < Minitest::Test
  def setup
    @closed = Socket.new(:INET, :STREAM).tap { _1.bind(Addrinfo.tcp("127.0.0.1", 0)) }
    Muster.config.url = "http://127.0.0.1:#{@closed.local_address.ip_port}"
  end

  def teardown = @closed.close

  def request_page(path, user: "ada", **env)
    Muster::Page.new(user: ->(_env) { user }, token: "secret").call(
      { "REQUEST_METHOD" => "GET", "SCRIPT_NAME" => "/jobs", "PATH_INFO" => path,
        **env.transform_keys(&:to_s) }
    )
  end

  def test_muster_web_is_away
    status, _, body = request_page("/home")
    assert_equal 502, status
    assert_match "no response from #{Muster.config.url}", body.first
  end

  def test_odd_addresses_are_refused
    ["/../x", "/v1/..", "/v1/./jobs", "/%252e%252e/x", "/v1/%00", "/a b", "/\xff", "x", "/%"]
      .each { assert_equal 400, request_page(_1).first, _1 }
    ["a=\r\n", "a=\xff", "a=1;wait=1m", "wait"].each do |query|
      assert_equal 400, request_page("/v1/jobs", QUERY_STRING: query).first, query
    end
  end

  def test_the_bare_mount_redirects
    [request_page(""), request_page("/", ORIGINAL_FULLPATH: "/jobs?a=/")].each do |status, headers|
      assert_equal [302, "/jobs/home"], [status, headers["Location"]]
    end
    assert_equal 502, request_page("/", ORIGINAL_FULLPATH: "/jobs/").first
    assert_equal "/jobs/home?a=1", request_page("", QUERY_STRING: "a=1")[1]["Location"]
  end

  def test_a_final_slash_that_rails_has_removed
    headers = request_page("/workers", ORIGINAL_FULLPATH: "/jobs/workers/")[1]
    assert_equal "../?view=workers", headers["Location"]
  end

  def test_head_changes_nothing
    assert_equal 502, request_page("/home", REQUEST_METHOD: "HEAD").first
  end

  def test_the_origin_behind_a_proxy
    post = { REQUEST_METHOD: "POST", HTTP_HOST: "puma:3000", HTTP_ORIGIN: "https://shop.example" }
    assert_equal 403, request_page("/v1/jobs", **post).first
    assert_equal 502, request_page("/v1/jobs", **post,
                                   HTTP_X_FORWARDED_HOST: "Shop.example:443").first
    assert_equal 502, request_page("/v1/jobs", **post,
                                   HTTP_X_FORWARDED_HOST: "shop.example, edge").first
  end

  def test_only_a_name_is_a_user
    assert_equal 404, request_page("/home", user: false).first
    assert_raises(Muster::Error) { request_page("/home", user: Object.new) }
    assert_raises(Muster::Error) { Muster::Page.new(user: "ada") }
    refute_match "secret", Muster::Page.new(user: proc {}, token: "secret").inspect
  end
end
