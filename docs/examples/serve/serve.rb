#!/usr/bin/env ruby
# frozen_string_literal: true

# Persistent handlers, in Ruby. Copy everything above "your handlers", then write your own. With
# Rails, begin with: require_relative "config/environment"
#
#     muster-worker --serve 'letter.render=exec ./serve.rb'
require "json"

Park = Class.new(StandardError)   # retrying cannot help: park the job until somebody looks at it
Snooze = Class.new(StandardError) # raise Snooze, "10s": run it again later; this is no failure

ANSWERS = $stdout.dup

def write(line)
  ANSWERS.write(line, "\n")
  ANSWERS.flush
end

# Reports progress: tell(job, progress: { done: 3, total: 9 }); or a checkpoint:
# tell(job, checkpoint: VALUE), which the next attempt finds in job["checkpoint"].
def tell(job, **what)
  write(JSON.generate(id: job["id"], **what))
end

# JSON takes only UTF-8.
def utf8_message(error)
  error.message.dup.force_encoding("UTF-8").scrub
end

def answer_to(job, handlers)
  JSON.generate(id: job["id"], ok: handlers.fetch(job["kind"]).call(job["args"], job))
rescue Snooze => e
  JSON.generate(id: job["id"], snooze: utf8_message(e))
rescue Park => e
  JSON.generate(id: job["id"], park: { code: "Park", message: utf8_message(e) })
rescue StandardError, NotImplementedError => e # this attempt has failed
  warn e.full_message(highlight: false)
  JSON.generate(id: job["id"], error: { code: e.class.name, message: utf8_message(e) })
end

# Reads jobs and writes answers, one per line, until there are no more jobs.
def serve(handlers)
  $stdout.reopen($stderr) # puts writes to the job's log, not into the answers
  $stdout.sync = true # so that it appears at once
  $stdin.set_encoding("UTF-8")
  $stdin.each_line do |line|
    write(answer_to(JSON.parse(line), handlers))
  end
end

# ---- your handlers: they return the job's result ----

require "erb"

LETTER = ERB.new(<<~TEXT, trim_mode: "-")
  Dear <%= to %>,

  your order <%= order %> has been shipped:
  <%- items.each do |item| -%>
    <%= item.fetch("count").to_s.rjust(3) %> x <%= item.fetch("name") %>
  <%- end -%>
TEXT

# Returns the text of a letter. Args: {"to", "order", "items": [{"count", "name"}]}
render = lambda do |args, job|
  raise Park, "an order without items" if args.fetch("items").empty?

  puts "attempt #{job["attempt"]} for #{args.fetch("to")}"
  letter = LETTER.result_with_hash(to: args.fetch("to"), order: args.fetch("order"),
                                   items: args["items"])
  tell(job, progress: { done: 1, total: 1, text: "letters" })
  letter
end

serve("letter.render" => render) if $PROGRAM_NAME == __FILE__
