#include "cluster/managed_etcd/backup.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/bytes.h"
#include "base/crypto/digest.h"
#include "base/io/wait.h"
#include "base/json_fields.h"
#include "base/result.h"
#include "catalog/records/format_record.h"
#include "net/pki/files.h"
#include "store/meta/etcd/rules.h"

namespace hansa::managed_etcd {
namespace {

// Runs etcd's command-line tools, for example to restore a snapshot.

constexpr std::size_t max_output = 4 * KiB;  // Only the end of the output is kept.

std::string read_to_end(int descriptor) {
  std::string out;
  std::array<char, KiB> piece{};
  for (;;) {
    const ssize_t got = ::read(descriptor, piece.data(), piece.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return out;
    out.append(piece.data(), static_cast<std::size_t>(got));
    if (out.size() > max_output) out.erase(0, out.size() - max_output);
  }
}

// Runs a program and blocks until it exits. Fails with ErrorCode::not_found if the program does not exist, and with
// ErrorCode::io and the end of its output if it exits with an error.
Result<void> run_program(std::vector<std::string> command) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return errno_error(errno, "pipe");
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
  std::vector<char*> arguments;
  for (auto& word : command) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  pid_t pid = 0;
  const int error = ::posix_spawnp(&pid, command.front().c_str(), &actions, nullptr, arguments.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  const std::string output = error == 0 ? read_to_end(ends[0]) : std::string();
  ::close(ends[0]);
  if (error != 0) return errno_error(error, "starting " + command.front());
  int status = -1;
  while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  if (status == 0) return {};
  return make_error(ErrorCode::io, command.front() + " failed with this output:\n" + output);
}

constexpr io::Duration backup_call_deadline = std::chrono::seconds(15);
constexpr std::size_t checksum_chunk_bytes = 1 * MiB;
// Views and clients of the old cluster should not see a revision number reused.
constexpr const char* revision_bump = "1000000000";
constexpr meta::etcd::ServerVersion first_version_with_bump{3, 5, 10};

Error invalid_backup_info(const std::string& detail) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    "failed to parse the .json file that describes the snapshot (" + detail + "); take another backup");
}

std::string directory_of(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

}  // namespace

void for_fields(Is<BackupInfo> auto& info, auto field) {
  field("cluster", info.cluster);
  field("revision", info.revision);
  field("head", info.head);
  field("size", info.size);
  field("etcd", info.version);
  field("wall_ms", info.wall_ms);
}

std::string encode(const BackupInfo& info) {
  return format_json_file(with_fields({{catalog::format_field, catalog::first_format}}, info));
}

Result<BackupInfo> decode_backup(std::string_view text) {
  const Json json = parse_json(text);
  HANSA_RETURN_IF_ERROR(catalog::check_format_of_file("the snapshot", json));
  BackupInfo out;
  if (const auto read = read_fields(json, out, Strictness::complete); !read)
    return invalid_backup_info(read.error().message);
  return out;
}

Result<void> prune_snapshots(io::Disk& disk, const std::string& directory, const std::string& taken,
                             std::size_t count) {
  HANSA_TRY(const auto entries, disk.list(directory));
  std::vector<std::pair<meta::Revision, std::string>> others;
  for (const auto& entry : entries) {
    const std::string file = directory + "/" + entry.name;
    if (!file.ends_with(".snapshot") || file == taken) continue;
    const auto info = decode_backup(pki::read_file(disk, file + ".json").value_or(""));
    others.emplace_back(info ? info->revision : 0, file);
  }
  std::ranges::sort(others);
  for (std::size_t i = 0; i + count <= others.size(); ++i) {
    HANSA_RETURN_IF_ERROR(disk.remove(others[i].second));
    const auto described = disk.remove(others[i].second + ".json");
    if (!described && described.error().code != ErrorCode::not_found) return described;
  }
  return {};
}

Result<void> check_snapshot(io::Disk& disk, const std::string& file) {
  const auto damaged = [&file](const std::string& detail) {
    return make_error(ErrorCode::corrupt, Subject::file,
                      file + " is not a complete etcd snapshot (" + detail + "); take another backup");
  };
  HANSA_TRY(auto open, disk.open(file, io::OpenMode::read));
  HANSA_TRY(const std::uint64_t size, open->size());
  if (size <= crypto::sha256_bytes) return damaged("it is too short");
  crypto::Sha256 hash;
  std::vector<std::byte> chunk(checksum_chunk_bytes);
  const std::uint64_t body = size - crypto::sha256_bytes;
  for (std::uint64_t at = 0; at < body;) {
    const Bytes want(chunk.data(), std::min<std::uint64_t>(chunk.size(), body - at));
    HANSA_TRY(const std::size_t got, open->read(at, want));
    if (got == 0) return damaged("it was truncated while being read");
    hash.add(want.first(got));
    at += got;
  }
  const Bytes end(chunk.data(), crypto::sha256_bytes);
  HANSA_TRY(const std::size_t got, open->read(body, end));
  if (got != end.size() || as_text(end) != hash.finish()) return damaged("its checksum does not match");
  return {};
}

namespace {

io::Task<Result<BackupInfo>> take_backup(io::Disk& disk, io::Clock& clock, BackupSource source, std::string file,
                                         std::string temporary) {
  BackupInfo info;
  info.cluster = source.cluster;
  meta::etcd::RangeRequest request;
  request.key = source.prefix + std::string(meta::head_key);
  HANSA_CO_TRY(const auto head, co_await source.channel->range(request, backup_call_deadline));
  info.revision = head.header.revision;
  if (!head.values.empty()) info.head = head.values.front().value;
  HANSA_CO_TRY(const auto status, co_await source.maintenance->status(backup_call_deadline));
  info.version = status.version;
  HANSA_CO_TRY(auto opened, disk.open(temporary, io::OpenMode::create_private));
  HANSA_CO_RETURN_IF_ERROR(opened->truncate(0));
  const std::shared_ptr<io::File> out = std::move(opened);
  const auto written = std::make_shared<std::uint64_t>(0);
  const auto append = [out, written](std::string_view chunk) -> Result<void> {
    HANSA_RETURN_IF_ERROR(out->write(*written, as_bytes(chunk)));
    *written += chunk.size();
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(
      co_await source.maintenance->snapshot(append, snapshot_deadline + std::chrono::seconds(status.db_size / MiB)));
  info.size = *written;
  info.wall_ms = io::unix_ms(clock.wall());
  const auto finalize = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(out->sync());
    HANSA_RETURN_IF_ERROR(check_snapshot(disk, temporary));
    HANSA_RETURN_IF_ERROR(disk.rename(temporary, file));
    HANSA_RETURN_IF_ERROR(disk.sync_directory(directory_of(file)));
    return pki::replace_file(disk, file + ".json", encode(info), io::OpenMode::create);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, finalize));
  co_return info;
}

}  // namespace

// Removes the temporary file on failure, because an incomplete snapshot only wastes space.
io::Task<Result<BackupInfo>> backup(io::Disk& disk, io::Clock& clock, BackupSource source, std::string file) {
  const std::string temporary = file + ".new";
  auto taken = co_await take_backup(disk, clock, std::move(source), std::move(file), temporary);
  if (!taken) {
    auto drop = [&disk, &temporary] { return disk.remove(temporary); };
    const auto dropped = co_await io::blocking(io::Pool::sync, std::move(drop));
    static_cast<void>(dropped.has_value());  // The file may never have been created.
  }
  co_return taken;
}

Result<std::string> find_snapshot_tool(io::Disk& disk, const EtcdSettings& settings) {
  const std::string directory = directory_of(settings.binary);
  for (const char* name : {"/etcdutl", "/etcdctl"}) {
    if (disk.info(directory + name)) return directory + name;
  }
  return make_error(ErrorCode::not_found, Subject::config,
                    directory +
                        " has etcd but not the tool that restores its snapshots; put the etcdutl of the same release "
                        "there, or for etcd 3.4 the etcdctl of the package etcd-client");
}

Result<void> unpack_snapshot(io::Disk& disk, EtcdProcess& process, const std::string& file, const std::string& token,
                             const std::string& directory) {
  const EtcdSettings& settings = process.settings();
  HANSA_TRY(const std::string tool, find_snapshot_tool(disk, settings));
  HANSA_TRY(const std::string version, process.version());
  std::vector<std::string> arguments{tool,
                                     "snapshot",
                                     "restore",
                                     file,
                                     "--name=" + settings.name,
                                     "--initial-cluster=" + settings.name + "=" + peer_url(settings),
                                     "--initial-advertise-peer-urls=" + peer_url(settings),
                                     "--initial-cluster-token=" + token,
                                     "--data-dir=" + directory};
  if (meta::etcd::parse_version(version) >= first_version_with_bump) {
    arguments.insert(arguments.end(), {"--bump-revision", revision_bump, "--mark-compacted"});
  }
  return run_program(std::move(arguments));
}

}  // namespace hansa::managed_etcd
