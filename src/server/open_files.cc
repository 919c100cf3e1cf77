#include "server/open_files.h"

#include <sys/resource.h>

#include <algorithm>

#include "node/node.h"

namespace hansa::server {
namespace {

constexpr std::uint64_t files_of_our_own = 256;  // stores, logs, event loops, members
constexpr std::uint64_t files_at_work = 2;       // of a connection
constexpr std::uint64_t least_connections = 16;
constexpr std::uint64_t least_uploads = 4;

// Lowers a limit and, with it, the share of one client; a share that was given as no limit stays one.
void lower(std::size_t& limit, std::size_t& of_one, std::uint64_t most) {
  if (limit <= most) return;
  limit = static_cast<std::size_t>(most);
  if (of_one != 0) of_one = std::min(of_one, share_of_one(limit));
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
  constexpr std::uint64_t most = 4096;  // each upload that is relayed has one
  return static_cast<std::size_t>(std::clamp(files / 8, least_connections, most));
}

std::size_t Fitted::at_work() const {
  return connection_files == 0 ? limits.connections : connection_files / files_at_work;
}

Fitted fit(config::Limits wanted, std::uint64_t files) {
  Fitted out{.limits = wanted};
  config::Limits& limits = out.limits;
  out.open_blobs = static_cast<std::size_t>(std::min<std::uint64_t>(node::Options{}.open_blobs, files / 16));
  lower(limits.uploads, limits.uploads_per_client, std::max(least_uploads, files / 4));
  const std::uint64_t taken = files_of_our_own + out.open_blobs + limits.uploads;
  const std::uint64_t left = std::max(least_connections * files_at_work, files > taken ? files - taken : 0);
  lower(limits.connections, limits.connections_per_client, left - left / 4);
  if (limits.connections > left / files_at_work) out.connection_files = static_cast<std::size_t>(left);
  return out;
}

Fitted find_limits(const config::Limits& wanted, bool member, Logger& log) {
  const std::uint64_t files = raise_open_files();
  const Fitted fitted = fit(wanted, member ? files - member_connections(files) : files);
  if (fitted.limits == wanted && fitted.connection_files == 0) return fitted;
  const std::string_view text = "the limit of open files allows fewer connections or uploads; raise it (LimitNOFILE)";
  const LogFields fields = {{"open_files", files},
                            {"connections", fitted.limits.connections},
                            {"at_work", fitted.at_work()},
                            {"uploads", fitted.limits.uploads}};
  if (wanted == config::Limits{}) {
    log.info(text, fields);
  } else {
    log.warn(text, fields);
  }
  return fitted;
}

}  // namespace hansa::server
