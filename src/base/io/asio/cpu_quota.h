// Reads the CPU quota of this process's control group, which container runtimes and systemd's CPUQuota= set. See
// cgroups(7), and "cpu.max" and "cpu.cfs_quota_us" in the documentation of Linux.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

namespace hansa::io::asio {

// Returns the content of a file, or empty text if it cannot be read.
using KernelFileReader = std::function<std::string(const std::string& path)>;

// Returns the lowest quota of the group and its visible ancestors in cores, rounded up, or nullopt if there is none.
// Handles cgroup v1, v2 and both together.
std::optional<std::size_t> cpu_quota(const KernelFileReader& read);

}  // namespace hansa::io::asio
