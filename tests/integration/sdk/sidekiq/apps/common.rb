# frozen_string_literal: true

# What the applications of the tests have in common. They tell what they see by `note`.
require "logger"
require "sidekiq"
require "sidekiq/api"
require "muster/sidekiq" unless ENV["WITHOUT_MUSTER"]

Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

def note(*words) = File.write("notes", "#{JSON.generate(words)}\n", mode: "a")
def notes(topic) = File.readlines("notes", encoding: "UTF-8").grep(/\A\["#{topic}"/)

def await
  sleep 0.02 until yield
end

# Returns what the block returns, or the message of its error.
def value_or_message
  yield
rescue StandardError => e
  e.message
end

Sidekiq.configure_server do |config|
  # Sidekiq then retries without jitter, and finds due jobs at once.
  [Sidekiq::JobRetry, Sidekiq::Scheduled::Poller].each { _1.define_method(:rand) { |*| 0 } }
  (config.respond_to?(:[]=) ? config : config.options)[:poll_interval_average] = 0.2
  config.on(:startup) { note("startup") }
end
