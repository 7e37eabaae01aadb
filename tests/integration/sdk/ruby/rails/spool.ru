# frozen_string_literal: true

# An application that enqueues while muster is down.
require_relative "config/environment"

class NoteJob < ActiveJob::Base; end

run(lambda do |_env|
  threads = Thread.list.count { _1.name == "muster spool" }
  id = NoteJob.perform_later("job-alone").provider_job_id
  ActiveRecord::Base.transaction do
    NoteJob.set(spool: :always).perform_later("job-dropped")
    raise ActiveRecord::Rollback
  end
  wrong = ActiveRecord::Base.transaction do
    %w[job-first job-second].each { NoteJob.set(spool: :always).perform_later(_1) }
    NoteJob.set(ordered: true).perform_later("job-wrong")
  rescue Muster::SubmitError => e
    e.code
  end
  [200, {}, [{ threads:, id:, wrong: }.to_json]]
end)
