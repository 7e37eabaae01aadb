# frozen_string_literal: true

require "minitest/autorun"
require "muster"

# Unusual cases of the summary that ends a failed attempt's log.
class SummaryTest < Minitest::Test
  def setup = @jobs = Muster.fake
  def teardown = @jobs.restore

  def summary_of(&handler)
    Muster.register("once", &handler)
    job = Muster.wait(Muster.submit("once", max_attempts: 1).id)
    job.attempts.last[:log][/^failed with .*/m]
  end

  def test_frames_of_libraries_are_used_only_if_there_are_no_others
    libraries = ["/b/gems/pg-1.5.4-x86_64-linux/pg.rb:1:in 'PG.connect'",
                 "/b/bundler/gems/rails-abcdef012345/a.rb:2:in `call'", "<internal:kernel>:3"]
    own = ["#{Dir.pwd}/gems/shop-core/a.rb:4:in `fetch'", "#{Dir.pwd}/gems/shop-core/a.rb:4:in `b'"]
    assert_equal("failed with IOError: no\n  at gems/shop-core/a.rb:4 in b\n",
                 summary_of { raise IOError, "no", libraries + own })
    assert_includes summary_of { raise IOError, "no", libraries }, "/pg.rb:1 in PG.connect\n"
  end

  def test_long_names_are_cut_without_losing_the_line
    frames = (1..3).map { "/#{"€" * 70}/app.rb:#{_1}:in `#{"é" * 200}'" }
    summary = summary_of { raise IOError, "€" * 500, frames, cause: KeyError.new("\xff".b * 500) }
    assert_operator summary.bytesize, :<=, 900
    assert_equal [6, 2], [summary.lines.size, summary.scan("€/app.rb:1 in é").size]
  end

  def test_an_odd_error_is_summarized
    [[:message, -> { message }], [:message, -> { raise self }], [:message, -> {}],
     [:cause, -> { dup }], [:cause, -> { "text" }], [:cause, -> { raise NotImplementedError }],
     [:full_message, -> {}]].each do |name, body|
      odd = Class.new(StandardError) { define_method(name, &body) }
      assert_match(/\A.*\n  at .*summary_test.rb:#{__LINE__}/, summary_of { raise odd })
    end
  end
end
