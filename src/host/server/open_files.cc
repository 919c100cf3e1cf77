#include "host/server/open_files.h"

#include <sys/resource.h>

#include <algorithm>

#include "host/node/node.h"

namespace hansa::server {
namespace {

constexpr std::uint64_t reserved_files = 256;             // For databases, logs, event loops and peers.
constexpr std::uint64_t files_per_active_connection = 2;  // The socket and one blob file.
constexpr std::uint64_t min_connections = 16;
constexpr std::uint64_t min_uploads = 4;

// Lowers `limit` to `most`, and the per-client limit with it. A per-client limit of 0 (unlimited) stays 0.
void lower(std::size_t& limit, std::size_t& per_client, std::uint64_t most) {
  if (limit <= most) return;
  limit = static_cast<std::size_t>(most);
  if (per_client != 0) per_client = std::min(per_client, default_client_quota(limit));
}

}  // namespace

std::uint64_t raise_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return config::Limits{}.connections;
  if (limit.rlim_cur < limit.rlim_max) {
    rlimit raised = limit;
    raised.rlim_cur = raised.rlim_max;
    if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  }
  return limit.rlim_cur;
}

std::size_t member_connections(std::uint64_t files) {
  constexpr std::uint64_t most = 4096;  // Each relayed upload uses one connection.
  return static_cast<std::size_t>(std::clamp(files / 8, min_connections, most));
}

std::size_t EffectiveLimits::max_active() const {
  return connection_files == 0 ? limits.connections : connection_files / files_per_active_connection;
}

EffectiveLimits fit_limits(config::Limits wanted, std::uint64_t files) {
  EffectiveLimits out{.limits = wanted};
  config::Limits& limits = out.limits;
  out.open_blobs = static_cast<std::size_t>(std::min<std::uint64_t>(node::Options{}.open_blobs, files / 16));
  lower(limits.uploads, limits.uploads_per_client, std::max(min_uploads, files / 4));
  const std::uint64_t taken = reserved_files + out.open_blobs + limits.uploads;
  const std::uint64_t left = std::max(min_connections * files_per_active_connection, files > taken ? files - taken : 0);
  lower(limits.connections, limits.connections_per_client, left - left / 4);
  if (limits.connections > left / files_per_active_connection) out.connection_files = static_cast<std::size_t>(left);
  return out;
}

EffectiveLimits find_limits(const config::Limits& wanted, bool member, Logger& log) {
  const std::uint64_t files = raise_open_files();
  const EffectiveLimits effective = fit_limits(wanted, member ? files - member_connections(files) : files);
  if (effective.limits == wanted && effective.connection_files == 0) return effective;
  const std::string_view text =
      "lowered the connection and upload limits to fit the limit of open files; raise it (LimitNOFILE)";
  const LogFields fields = {{"open_files", files},
                            {"connections", effective.limits.connections},
                            {"active_connections", effective.max_active()},
                            {"uploads", effective.limits.uploads}};
  if (wanted == config::Limits{.bandwidth = wanted.bandwidth}) {
    log.info(text, fields);
  } else {
    log.warn(text, fields);
  }
  return effective;
}

}  // namespace hansa::server
