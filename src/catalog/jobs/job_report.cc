#include "catalog/jobs/job_report.h"

#include <array>
#include <chrono>
#include <utility>

#include "catalog/jobs/job_list.h"

namespace hansa::jobs {
namespace {

answers::Job describe_job(const Job& job, const catalog::JobStatus& status, io::BootTime now) {
  constexpr std::array states = {"off", "idle", "running", "elsewhere", "stopped", "waiting"};
  std::optional<answers::JobResult> result;
  if (const auto& last = status.last_result) {
    result = {.age_seconds = std::chrono::duration_cast<std::chrono::seconds>(now - last->at).count(),
              .error = last->error};
  }
  return {.name = std::string(job.name),
          .instance = status.instance,
          .period_seconds = std::chrono::duration<double>(status.period).count(),
          .led = !job.task.empty(),
          .modes = job.modes.names(),
          .state = states.at(std::to_underlying(status.state)),
          .last_result = std::move(result)};
}

}  // namespace

std::vector<answers::Job> report_jobs(catalog::Catalog& catalog) {
  const auto mode = catalog.mode().current();
  std::vector<answers::Job> rows;
  for (const Job& job : all_jobs) {
    auto instances = catalog.jobs().instances_of(job.name);
    // Between two rounds, a runner does not look at the mode.
    const bool is_forbidden = mode && !job.modes.contains(*mode);
    for (catalog::JobStatus& status : instances) {
      if (is_forbidden && status.state != catalog::JobState::running) status.state = catalog::JobState::stopped;
    }
    if (instances.empty()) instances.push_back({.name = job.name});
    for (const catalog::JobStatus& status : instances) rows.push_back(describe_job(job, status, catalog.boot_time()));
  }
  const catalog::JobTable::Successes successes = catalog.jobs().successes();
  const std::int64_t now_ms = io::unix_ms(catalog.wall_time());
  for (answers::Job& row : rows) {
    const auto found = successes.find(catalog::job_label(row.name, row.instance));
    if (found != successes.end())
      row.last_success_age_seconds = std::max<std::int64_t>(now_ms - found->second, 0) / 1000;
  }
  return rows;
}

}  // namespace hansa::jobs
