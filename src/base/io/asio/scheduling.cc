#include "base/io/asio/scheduling.h"

#include <sched.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <sstream>
#include <thread>
#include <vector>

namespace hansa::io::asio {
namespace {

std::string read_kernel_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

std::size_t allowed_cores() {
  cpu_set_t allowed;
  // The call fails if the machine has more CPUs than cpu_set_t can represent.
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) return static_cast<std::size_t>(CPU_COUNT(&allowed));
  return std::max<std::size_t>(std::thread::hardware_concurrency(), 1);
}

enum class CgroupVersion : std::uint8_t { v1, v2 };

bool lists_controller(const std::string& names, const std::string& controller) {
  return ("," + names + ",").contains("," + controller + ",");
}

// Each line of /proc/self/cgroup is "ID:CONTROLLERS:PATH". The line of v2 has no controllers.
std::optional<std::string> own_cgroup(const std::string& text, CgroupVersion version, const std::string& controller) {
  std::istringstream lines(text);
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(lines, id, ':') && std::getline(lines, controllers, ':') && std::getline(lines, path)) {
    if (version == CgroupVersion::v2 ? controllers.empty() : lists_controller(controllers, controller)) return path;
  }
  return std::nullopt;
}

struct CgroupMount {
  CgroupVersion version = CgroupVersion::v2;
  std::string root;       // The group that the mount shows, without a final slash.
  std::string directory;  // The mount point.
};

// Each line of /proc/self/mountinfo is "ID PARENT DEVICE ROOT DIRECTORY ... - TYPE SOURCE OPTIONS".
std::vector<CgroupMount> cgroup_mounts(const std::string& text, const std::string& controller) {
  std::vector<CgroupMount> out;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    CgroupMount mount;
    std::string skipped;
    std::string type;
    std::string options;
    words >> skipped >> skipped >> skipped >> mount.root >> mount.directory;
    while (words >> skipped && skipped != "-") {
    }
    words >> type >> skipped >> options;
    if (type != "cgroup2" && (type != "cgroup" || !lists_controller(options, controller))) continue;
    if (type == "cgroup") mount.version = CgroupVersion::v1;
    if (mount.root == "/") mount.root.clear();
    out.push_back(std::move(mount));
  }
  return out;
}

// A group without a quota has "max" in v2 and -1 in v1.
std::optional<std::size_t> quota_of_group(const KernelFileReader& read, const std::string& directory,
                                          CgroupVersion version) {
  std::istringstream numbers(version == CgroupVersion::v2 ? read(directory + "/cpu.max")
                                                          : read(directory + "/cpu.cfs_quota_us") + " " +
                                                                read(directory + "/cpu.cfs_period_us"));
  std::int64_t quota = 0;
  std::int64_t period = 0;
  if (!(numbers >> quota >> period) || quota <= 0 || period <= 0) return std::nullopt;
  return static_cast<std::size_t>((quota - 1) / period + 1);
}

// A group without a limit has "max" in v2, and a number near 2^63 in v1.
std::optional<std::size_t> memory_of_group(const KernelFileReader& read, const std::string& directory,
                                           CgroupVersion version) {
  constexpr std::size_t unlimited = std::size_t{1} << 62U;
  std::istringstream number(
      read(directory + (version == CgroupVersion::v2 ? "/memory.max" : "/memory.limit_in_bytes")));
  std::size_t bytes = 0;
  return number >> bytes && bytes < unlimited ? std::optional(bytes) : std::nullopt;
}

std::optional<std::size_t> lowest_of_groups(const KernelFileReader& read, const std::string& controller,
                                            decltype(quota_of_group)* limit_of) {
  const std::string groups = read("/proc/self/cgroup");
  std::optional<std::size_t> lowest;
  for (const CgroupMount& mount : cgroup_mounts(read("/proc/self/mountinfo"), controller)) {
    const auto group = own_cgroup(groups, mount.version, controller);
    if (!group || !(*group + "/").starts_with(mount.root + "/")) continue;
    std::string below = group->substr(mount.root.size());
    if (below == "/") below.clear();
    for (;; below.erase(below.rfind('/'))) {
      if (const auto limit = limit_of(read, mount.directory + below, mount.version)) {
        lowest = std::min(lowest.value_or(*limit), *limit);
      }
      if (below.empty()) break;
    }
  }
  return lowest;
}

}  // namespace

// More busy threads than the quota allows would use it up early in each period, and then all would pause.
std::size_t usable_cores() {
  const std::size_t allowed = allowed_cores();
  return std::min(allowed, cpu_quota(read_kernel_file).value_or(allowed));
}

void lower_priority() {
  static_cast<void>(::nice(background_niceness));  // On Linux, niceness is per thread.
}

std::optional<std::size_t> cpu_quota(const KernelFileReader& read) {
  return lowest_of_groups(read, "cpu", quota_of_group);
}

std::optional<std::size_t> memory_limit(const KernelFileReader& read) {
  return lowest_of_groups(read, "memory", memory_of_group);
}

std::optional<std::size_t> memory_limit() {
  return memory_limit(read_kernel_file);
}

void block_sigpipe() {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

}  // namespace hansa::io::asio
