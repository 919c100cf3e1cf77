// SuccessFile keeps the time of each job's last success in the file jobs.json, so that it survives a restart. The file
// only feeds the status and the metrics. It is therefore not synced, and a missing or damaged one counts as empty.
//
// Thread safety: use it on one executor. The constructor's references must outlive it.
#pragma once

#include <chrono>
#include <string>

#include "base/bytes.h"
#include "base/io/disk.h"
#include "base/io/task.h"
#include "base/log.h"
#include "catalog/job_table.h"

namespace hansa::jobs {

inline constexpr io::Duration success_save_interval = std::chrono::minutes(1);  // A crash loses this much.
inline constexpr std::size_t max_success_file_bytes = 1 * MiB;                  // A larger file counts as damaged.

class SuccessFile {
 public:
  SuccessFile(catalog::JobTable& table, io::Disk& disk, const std::string& directory, Logger& log)
      : table_(table), disk_(disk), path_(directory + "/jobs.json"), log_(log) {}

  io::Task<void> load();
  io::Task<void> save();
  io::Task<void> run();  // Saves the times regularly until it is cancelled.

 private:
  Result<std::string> read() const;
  Result<void> write(const std::string& text) const;

  catalog::JobTable& table_;
  io::Disk& disk_;
  const std::string path_;
  Logger& log_;
};

}  // namespace hansa::jobs
