#include "cluster/managed_etcd/backup.h"

#include <fcntl.h>
#include <fmt/core.h>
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
#include "net/pki/authority.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"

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

constexpr int backup_format = 1;
constexpr io::Duration backup_call_deadline = std::chrono::seconds(15);
constexpr std::size_t checksum_chunk_bytes = 1 * MiB;
// Views and clients of the old cluster must never see a revision number reused. etcd 3.6 and later support this.
constexpr const char* revision_bump = "1000000000";

Error invalid_backup_info(const std::string& detail) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    "failed to parse the .json file that describes the snapshot (" + detail + "); take another backup");
}

std::string directory_of(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

constexpr std::size_t secret_bytes = 32;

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
  return format_json_file(with_fields({{"format", backup_format}}, info));
}

Result<BackupInfo> decode_backup(std::string_view text) {
  const Json json = parse_json(text);
  if (json.is_object() && json_member(json, "format") != backup_format)
    return invalid_backup_info("its format is unknown");
  BackupInfo out;
  if (const auto read = read_fields(json, out, Strictness::complete); !read)
    return invalid_backup_info(read.error().message);
  return out;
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

Result<BackupInfo> check_restore(io::Disk& disk, io::Clock& clock, const std::string& root,
                                 const EtcdSettings& settings, const std::string& file) {
  HANSA_TRY(const auto directory, pki::read_cluster_directory(disk, root));
  EtcdProcess process(disk, clock, settings);
  HANSA_TRY(const bool data, process.has_data());
  if (directory || data || process.running()) {
    return make_error(ErrorCode::exists, Subject::file,
                      (directory ? root + "/cluster" : settings.data_dir) +
                          " already belongs to a cluster; restore onto an empty machine, or move the directory away");
  }
  HANSA_TRY(const std::string text, pki::read_file(disk, file + ".json"));
  HANSA_TRY(BackupInfo info, decode_backup(text));
  HANSA_RETURN_IF_ERROR(check_snapshot(disk, file));
  return info;
}

Result<NewCluster> restore(io::Disk& disk, io::Clock& clock, io::Random& random, ClusterPlace place,
                           EtcdSettings settings, std::string tool, std::string file,
                           const std::function<Result<void>()>& begin) {
  HANSA_TRY(const BackupInfo info, check_restore(disk, clock, place.root, settings, file));
  const std::string nonce = random.hex(nonce_bytes);
  // Leftovers of an interrupted restore are ignored.
  const std::string temporary = settings.data_dir + "/restoring-" + nonce;
  HANSA_RETURN_IF_ERROR(disk.make_directories(settings.data_dir));
  std::vector<std::string> arguments{tool,
                                     "snapshot",
                                     "restore",
                                     file,
                                     "--name=" + settings.name,
                                     "--initial-cluster=" + settings.name + "=" + peer_url(settings),
                                     "--initial-advertise-peer-urls=" + peer_url(settings),
                                     "--initial-cluster-token=" + nonce,
                                     "--data-dir=" + temporary};
  if (tool.ends_with("etcdutl")) {
    arguments.insert(arguments.end(), {"--bump-revision", revision_bump, "--mark-compacted"});
  }
  HANSA_RETURN_IF_ERROR(run_program(std::move(arguments)));
  if (begin) HANSA_RETURN_IF_ERROR(begin());
  // This directory may be left over from an etcd that tried to join and never did.
  const std::string member = settings.data_dir + "/member";
  if (disk.info(member)) HANSA_RETURN_IF_ERROR(disk.rename(member, member + ".before-" + nonce));
  HANSA_RETURN_IF_ERROR(write_marker(disk, settings.data_dir, {.member = {}, .disk = place.disk, .cluster = nonce}));
  HANSA_RETURN_IF_ERROR(write_new_cluster(disk, clock, random, place, settings, nonce));
  HANSA_RETURN_IF_ERROR(disk.rename(temporary, member));
  HANSA_RETURN_IF_ERROR(disk.sync_directory(settings.data_dir));
  return NewCluster{
      .cluster = nonce,
      .notes = {
          fmt::format(
              "Restored the metadata at revision {} of cluster {}; changes that were acknowledged later are lost.",
              info.revision, info.cluster),
          "A backup does not contain blobs. Copy the blobs directory of a former member to this "
          "node, or let former members join with theirs. With a number of replicas, each has only "
          "a share of the blobs, so keep the directories of all of them.",
          "Members of the old cluster are now rejected. On each of them, move <root>/cluster away "
          "and join with a new token. Run `hansa cluster forget` for those that will not return. "
          "Members that rejoin raise the alarm `rewound`, because their view comes from the old "
          "cluster; run `hansa cluster clear-alarm` once you have checked the metadata."}};
}

Result<void> write_new_cluster(io::Disk& disk, io::Clock& clock, io::Random& random, const ClusterPlace& place,
                               const EtcdSettings& settings, const std::string& nonce) {
  const io::WallTime now = clock.wall();
  HANSA_TRY(const auto ca, pki::create_ca(now));
  HANSA_TRY(const auto key, pki::make_key());
  HANSA_TRY(const auto public_key, pki::public_key_of(key));
  pki::CertificateSubject subject{.node = place.node, .hosts = place.hosts};
  subject.hosts.push_back(settings.host);
  HANSA_TRY(const auto certificate, pki::issue_certificate(ca, subject, public_key, now));
  const auto paths = pki::cluster_paths(place.root);
  HANSA_RETURN_IF_ERROR(disk.make_directories(paths.directory));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.ca, ca.certificate, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.ca_key, ca.key, io::OpenMode::create_private));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.key, key, io::OpenMode::create_private));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.certificate, certificate, io::OpenMode::create));
  return pki::write_cluster_directory(disk, place.root,
                                      {.cluster = nonce,
                                       .secret = random.hex(secret_bytes),
                                       .managed = true,
                                       .endpoints = {client_url(settings)},
                                       .peers = {}});
}

}  // namespace hansa::managed_etcd
