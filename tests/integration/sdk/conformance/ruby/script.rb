# frozen_string_literal: true

# Performs the actions of the kind `steps`: see ../README.md.
class Script
  def initialize(run, file)
    @run = run
    @file = file
  end

  def perform(action) = send(:"do_#{action["do"]}", action)

  private

  def append_note(line) = File.write(@file, "#{line}\n", mode: "a")
  def call_arguments(action) = action.values_at("name", "kind", "args")
  def call_options(action) = action["options"].to_h.transform_keys(&:to_sym)

  def do_run(action)
    value = @run.steps.run(action["name"], attempts: action["attempts"]) do |key|
      append_note("begin #{key}")
      perform(action["work"])
    end
    append_note("end #{@run.id}/#{action["name"]}")
    value
  end

  def do_sleep(action) = @run.steps.sleep(action["name"], action["time"])
  def do_wait(action) = @run.steps.wait(action["name"], timeout: action["timeout"])
  def do_call(action) = @run.steps.call(*call_arguments(action), **call_options(action))
  def do_call_many(action) = @run.steps.call_many(*call_arguments(action), **call_options(action))

  def do_together(action)
    threads = action["actions"].map do |one|
      Thread.new do
        Thread.current.report_on_exception = false
        perform(one)
      end
    end
    threads.map(&:value)
  end

  def do_try(action)
    perform(action["action"])
  rescue (action["everything"] ? Exception : StandardError) => e
    append_note("caught")
    e.is_a?(Muster::StepError) ? { step: e.step, code: e.code, message: e.message } : "other"
  end

  # Performs `then` the first `times` times that the job gets here, and later `else`.
  def do_first(action)
    append_note("first")
    perform(action[File.readlines(@file).count("first\n") <= action["times"] ? "then" : "else"])
  end

  def do_value(action) = action["value"]
  def do_not_json(_action) = { at: Time.now }
  def do_throw(_action) = raise("failed on purpose")
  def do_park(_action) = Muster.handlers["park"].block.call
  def do_crash(_action) = Muster.handlers["crash"].block.call
  def do_hold(action) = hold_until_file(action["file"], @run)
end
