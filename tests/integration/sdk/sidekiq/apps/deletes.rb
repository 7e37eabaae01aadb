# frozen_string_literal: true

# Notes which hooks of plugins each delete runs, and what it returns.
require "logger"
require "sidekiq"
require "sidekiq/api"

CALLS = [] # rubocop:disable Style/MutableConstant
HOOKED = { Sidekiq::JobRecord => %i[delete], Sidekiq::SortedEntry => %i[delete],
           Sidekiq::Queue => %i[clear], Sidekiq::ScheduledSet => %i[clear delete],
           Sidekiq::JobSet => %i[clear delete_by_value delete_by_jid] }.freeze

def hook_by_alias(owner, name, plugin)
  owner.alias_method("#{name}_without_#{plugin}", name)
  owner.define_method(name) do |*args|
    CALLS << "#{plugin} #{owner}##{name}"
    send("#{name}_without_#{plugin}", *args)
  end
end

def hook_by_prepend(owner, name, plugin)
  hook = Module.new
  hook.define_method(name) do |*args|
    CALLS << "#{plugin} #{owner}##{name}"
    each(&:delete) if name == :clear
    super(*args)
  end
  owner.prepend(hook)
end

def load_plugin(plugin, style)
  HOOKED.each { |owner, names| names.each { send("hook_by_#{style}", owner, _1, plugin) } }
end

def observe(name, set)
  2.times { set.is_a?(Sidekiq::Queue) ? Echo.perform_async : Echo.perform_in(900) }
  result = yield set.first
  note(ENV.fetch("MUSTER_SIDEKIQ"), name, result, CALLS.slice!(0..), set.size)
end

# Reschedules a job as the guide says. The copy keeps the jid.
def push_copy(entry)
  Sidekiq::Client.push(entry.item.merge("args" => [entry.score], "at" => entry.score + 60))
end

load_plugin("early", ARGV[0])
require_relative "jobs"
load_plugin("late", ARGV[0])

%w[off on].each do |switch|
  ENV["MUSTER_SIDEKIQ"] = switch
  queue = Sidekiq::Queue.new
  set = Sidekiq::ScheduledSet.new
  observe("by value", set) { set.delete_by_value(set.name, _1.value.dup) }
  observe("by jid", set) { set.delete_by_jid(_1.score, _1.jid) }
  observe("delete in a set", set) { set.delete(_1.score, _1.jid) }
  observe("wrong time", set) { set.delete(_1.score + 60, _1.jid) }
  observe("by jid, beside a copy", set) do |entry|
    push_copy(entry)
    set.delete_by_jid(entry.score, entry.jid)
  end
  observe("by value, beside a copy", set) do |entry|
    push_copy(entry)
    set.delete_by_value(set.name, entry.value.dup)
  end
  [queue, set].each do |jobs|
    observe("delete twice", jobs) { [_1.delete, _1.delete] }
    observe("clear", jobs) { jobs.clear && true }
    observe("alias of clear", jobs) { jobs.send("💣") && true }
  end
end
