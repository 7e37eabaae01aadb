# frozen_string_literal: true

# Notes the answer to each read, and how many jobs it has downloaded.
require_relative "jobs"

# Counts the jobs in the answers of muster web.
module Downloads
  class << self
    attr_accessor :count
  end

  def api(*, **)
    super.tap { Downloads.count += _1.fetch("jobs", []).size if _1.is_a?(Hash) }
  end
end

def measure(name)
  Downloads.count = 0
  note("read", name, yield, Downloads.count)
end

def push(*args, **more)
  Sidekiq::Client.push({ class: Echo, queue: "mail", args:, **more }.transform_keys(&:name))
end

later = Time.now.to_f + 3600
jid = push("ada@example.org", at: later)
push("custom", at: later, jid: "order_17")
push("other class", at: later, class: Fails)
push("other queue", at: later, queue: "Urgent_Mail")
push("line\nbreak_here", at: later)
push("\eold_here", at: later)
Muster.bulk { 100.times { push(_1, at: later) } }
ready = push("ready")
without_jid = Muster.api("POST", "jobs", { kind: "Echo", delay: "1h",
                                           args: { args: ["no jid"], sidekiq: {} } })["id"]

Muster.backend.singleton_class.prepend(Downloads)
queue = Sidekiq::Queue.new("mail")
set = Sidekiq::ScheduledSet.new
measure("each") { queue.flat_map(&:args) }
%w[first second].each { push(_1, muster: { group_key: "g", ordered: true }) }
measure("each with a blocked job") { queue.flat_map(&:args).sort }
measure("find in a queue") { [ready, jid].map { queue.find_job(_1)&.args } }
measure("find") { [jid, "order_17"].flat_map { set.find_job(_1).args } }
measure("find nothing") { ["ab" * 12, ready].filter_map { set.find_job(_1) } }
measure("find by ID") { set.find_job(without_jid).args }
["Fails", '"class":"Fails"', "*ada@ex?mple.org*", "FAILS", "Urgent", "[FG]ails",
 'line\\\\nbreak_here', "nbreak_here", "001bold_here"].each do |pattern|
  measure("scan #{pattern}") { set.scan(pattern).flat_map(&:args) }
end
measure("scan for an added key") { set.scan("created_at").count }
