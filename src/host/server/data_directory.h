// The place of a node in its data directory, and safety checks that run before anything is written there.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/log.h"
#include "base/result.h"
#include "host/config/config.h"

namespace hansa::server {

// Returns the directory that the server locks, and in which it has its admin socket. That is the root directory, or on
// a bucket <root>/_hansa/<address>_<port>, because zot's nodes on one machine may share a root directory.
std::string node_directory(const config::Config& config);
// Returns the directory of a command that works on a bucket beside the servers.
std::string command_directory(const config::Config& config);
// Returns the directories that nodes and commands on a bucket have created in `root`, in order.
std::vector<std::string> bucket_directories(const std::string& root);

// Fails with ErrorCode::exists if the root directory was used with the other kind of storage, so that the registry
// would seem to have lost its images. For local storage it also applies check_reserved_names().
Result<void> check_data_directory(const config::Config& config);

// If this process runs as root and `root` belongs to another user, returns that user's name. Otherwise returns an empty
// string. That user's server could not read files that root creates.
std::string foreign_owner(const std::string& root);
// Fails with ErrorCode::denied if foreign_owner() names a local user. For commands that write to the data directory
// directly.
Result<void> check_not_root(const std::string& root);

// Fails with ErrorCode::exists if `root` is a zot root directory with a repository that has the name of one of Hansa's
// own files or directories.
Result<void> check_reserved_names(const std::string& root);

// Fails with ErrorCode::exists if the single-node database in `root` contains images. Call it, with `root` locked,
// before the machine joins a cluster: the cluster's catalog would not reference these images, so garbage collection
// would delete them. Fails with ErrorCode::precondition if it is the database of an unfinished restore.
Result<void> check_no_local_images(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& root);

// Fails with ErrorCode::wrong_state if a member of a cluster has used `root`. Call it before the directory serves a
// single node or a new cluster, whose garbage collection would delete the member's replicas. Blocks.
Result<void> check_never_member(io::Disk& disk, const std::string& root);
// Fails with ErrorCode::invalid if the configuration has no "cluster" section, without which a member does not start.
Result<void> check_cluster_section(const config::Config& config);

// Adds advice for the operator to a startup error, which by itself only names a file.
Error explain_start(Error error, const std::string& root);

}  // namespace hansa::server
