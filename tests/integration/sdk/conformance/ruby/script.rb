# frozen_string_literal: true

# Performs the actions of the kind `steps`: see ../README.md.
class Script
  def initialize(run, file)
    @run = run
    @file = file
    @returned = []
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
    @returned << action["name"]
    append_note("end #{@run.id}/#{action["name"]}")
    value
  end

  def do_give_up(action)
    require_relative "giving_up_job"
    GivingUpJob.attempt(@run, -> { do_run(action) }) do |error|
      append_note("gave_up #{action["name"]} #{error.class}")
      perform(action["then"])
    end
  end

  def do_sleep(action)
    @run.steps.sleep(action["name"], action["time"] || Time.at(action["until_ms"] / 1000r))
  end

  def do_wait(action)
    @run.steps.wait(action["name"], **action.slice("signal", "timeout").transform_keys(&:to_sym))
  end

  def do_wait_any(action)
    pair = @run.steps.wait_any(action["name"], action["signals"], timeout: action["timeout"])
    pair && %w[signal value].zip(pair).to_h
  end

  def do_call(action) = to_value(@run.steps.call(*call_arguments(action), **call_options(action)))

  def do_call_many(action)
    @run.steps.call_many(*call_arguments(action), **call_options(action)).map { to_value(_1) }
  end

  def do_call_all(action)
    jobs = action["jobs"].map { _1.values_at("kind", "args") }
    @run.steps.call_all(action["name"], jobs, **call_options(action)).map { to_value(_1) }
  end

  def to_value(outcome)
    return outcome unless outcome.is_a?(Muster::StepError)

    child = outcome.child&.to_h
    { step: outcome.step, code: outcome.code, message: outcome.message, child: }.compact
  end

  def do_note(action)
    perform(action["action"]).tap { append_note("saw #{action["label"]} #{JSON.generate(_1)}") }
  end

  def do_together(action)
    threads = action["actions"].map do |one|
      Thread.new do
        [perform(one), nil]
      rescue Exception => e # rubocop:disable Lint/RescueException
        [nil, e] # or it would abort the subject
      end
    end
    threads.each(&:join) if action["join"]
    threads.lazy.map(&:value).map { |value, error| error ? raise(error) : value }.to_a
  end

  def do_try(action)
    perform(action["action"])
  rescue (action["everything"] ? Exception : StandardError) => e
    append_note("caught")
    perform(action["then"]) if action["then"]
    raise e.to_park if action["park"]

    e.is_a?(Muster::StepError) ? to_value(e) : "other"
  end

  # Performs `then` the first `times` times that the job gets here, and later `else`.
  def do_first(action)
    line = ["first", *action["label"]].join(" ")
    append_note(line)
    perform(action[File.readlines(@file).count("#{line}\n") <= action["times"] ? "then" : "else"])
  end

  def do_returned(_action) = @returned.dup
  def do_value(action) = action["value"]
  def do_all(action) = action["actions"].map { perform(_1) }
  def do_date(_action) = { at: Time.utc(2026, 1, 2, 3, 4, 5) }
  def do_not_json(_action) = { at: Object.new }
  def do_read(action) = perform(action["action"])["at"]
  def do_truthy(action) = perform(action["action"]) ? true : false
  def do_pause(action) = sleep(action["ms"] / 1000r).then { nil }
  def do_throw(_action) = raise("failed on purpose")
  def do_park(_action) = Muster.handlers["park"].block.call
  def do_crash(_action) = Muster.handlers["crash"].block.call
  def do_hold(action) = hold_until_file(action["file"], @run)
end
