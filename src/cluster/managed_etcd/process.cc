#include "cluster/managed_etcd/process.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <functional>
#include <iterator>
#include <set>

#include "base/json_fields.h"
#include "cluster/managed_etcd/versions.h"
#include "net/pki/files.h"
#include "store/meta/etcd/rules.h"

#include "base/strings.h"

extern char** environ;

namespace hansa::managed_etcd {
namespace {

constexpr std::size_t max_small_file = 64 * KiB;
constexpr std::size_t log_tail_bytes = 2 * KiB;
constexpr std::uint64_t panic_bytes = 64 * KiB;  // Enough of the log to hold a panic message and its stack traces.
constexpr std::size_t probe_writes = 50;
constexpr io::Duration max_disk_probe_time = std::chrono::seconds(1);
constexpr std::size_t slow_disk_writes = 3;
constexpr int process_poll_ms = 20;
// An exit within this time is a failed start.
constexpr io::Duration startup_watch_time = std::chrono::milliseconds(300);

Result<std::string> read_small(io::Disk& disk, const std::string& path) {
  HANSA_TRY(auto file, disk.open(path, io::OpenMode::read));
  HANSA_TRY(const auto size, file->size());
  std::string text(std::min<std::uint64_t>(size, max_small_file), '\0');
  HANSA_TRY(const auto got, file->read(0, Bytes(reinterpret_cast<std::byte*>(text.data()), text.size())));
  text.resize(got);
  return text;
}

// Files in /proc report no size, but their content is small.
std::string read_proc(int pid, const char* name) {
  const std::string path = fmt::format("/proc/{}/{}", pid, name);
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  std::string text(max_small_file, '\0');
  const ssize_t got = ::read(file, text.data(), text.size());
  ::close(file);
  text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
  return text;
}

// The state of a process and its start time in clock ticks since boot.
struct ProcessStat {
  char state = '?';
  std::string started;
};
std::optional<ProcessStat> stat_of(int pid) {
  const std::string text = read_proc(pid, "stat");
  const auto end = text.rfind(')');  // The process name before it may contain any character.
  if (end == std::string::npos || end + 2 >= text.size()) return std::nullopt;
  ProcessStat out{.state = text[end + 2], .started = {}};
  constexpr int started_field = 19;  // Counted from the state field.
  std::size_t at = end + 2;
  for (int i = 0; i < started_field; ++i) at = text.find(' ', at) + 1;
  out.started = text.substr(at, text.find(' ', at) - at);
  return out;
}

// Returns the arguments of a running process.
std::set<std::string> command_line_of(int pid) {
  const std::string line = read_proc(pid, "cmdline");
  std::set<std::string> words;
  for (std::size_t from = 0; from < line.size();) {
    const auto end = std::min(line.find('\0', from), line.size());
    words.insert(line.substr(from, end - from));
    from = end + 1;
  }
  return words;
}

const std::string skip_san_argument = "peer-skip-client-san-verification=true";
constexpr std::string_view quota_argument = "quota-backend-bytes";

void add(std::vector<std::string>& out, std::string_view name, const std::string& value) {
  out.push_back("--" + std::string(name) + "=" + value);
}

std::string election_argument(io::Duration timeout) {
  return fmt::format("--election-timeout={}", io::milliseconds_in(timeout));
}

// Times small writes with fsync to a temporary file, until `enough` returns true for the times so far.
template <class Enough>
Result<std::vector<io::Duration>> time_syncs(io::Disk& disk, io::Clock& clock, const std::string& path, Enough enough) {
  HANSA_TRY(auto file, disk.open(path, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(disk.remove(path));
  std::vector<io::Duration> times;
  const std::string block(2 * KiB, 'x');
  do {
    const io::MonotonicTime began = clock.monotonic();
    HANSA_RETURN_IF_ERROR(file->write(times.size() * block.size(), as_bytes(block)));
    HANSA_RETURN_IF_ERROR(file->sync());
    times.push_back(clock.monotonic() - began);
  } while (!enough(times));
  return times;
}

// Returns the arguments for the listen and advertise addresses.
std::vector<std::string> address_arguments(const EtcdSettings& settings) {
  std::string listen = settings.listen.empty() ? settings.host : settings.listen;
  if (listen.contains(':') && !listen.starts_with('[')) listen = "[" + listen + "]";
  const auto at = [&listen](std::uint16_t port) { return fmt::format("https://{}:{}", listen, port); };
  std::vector<std::string> out;
  add(out, "listen-client-urls", at(settings.client_port));
  add(out, "advertise-client-urls", client_url(settings));
  add(out, "listen-peer-urls", at(settings.peer_port));
  add(out, "initial-advertise-peer-urls", peer_url(settings));
  return out;
}

// Returns this process's environment without proxy variables and without ETCD_* variables, which would configure etcd
// outside its command line.
std::vector<char*> environment_of_etcd() {
  std::vector<char*> out;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string name = strings::lower({*entry, std::strcspn(*entry, "=")});
    const bool needed = name == "etcd_unsupported_arch";  // Some builds exit without it.
    // systemd logs a warning if a process other than Hansa reports that it is ready.
    const bool unwanted = name.starts_with("etcd_") || name.ends_with("_proxy") || name == "notify_socket";
    if (needed || !unwanted) out.push_back(*entry);
  }
  out.push_back(nullptr);
  return out;
}

// Starts etcd in a session of its own. io::Process cannot do that, because it ends a program with this process.
// `redirect` adds the actions that set up the output.
Result<pid_t> spawn_etcd(std::vector<std::string> arguments, std::size_t cores,
                         const std::function<void(posix_spawn_file_actions_t*)>& redirect) {
  std::vector<char*> words;
  for (auto& word : arguments) words.push_back(word.data());
  words.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  redirect(&actions);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  // etcd outlives this process, so it must not inherit locks or pipes from the process that launched Hansa.
  ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
  sigset_t none;
  ::sigemptyset(&none);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  auto environment = environment_of_etcd();
  std::string limit = fmt::format("GOMAXPROCS={}", cores);
  if (cores > 0 && std::getenv("GOMAXPROCS") == nullptr) environment.insert(environment.begin(), limit.data());
  pid_t pid = 0;
  const int error = ::posix_spawn(&pid, words.front(), &actions, &attributes, words.data(), environment.data());
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  if (error != 0) return errno_error(error, arguments.front());
  return pid;
}

// The pause of a blocking wait.
void sleep_briefly() {
  ::poll(nullptr, 0, process_poll_ms);
}

std::string exit_text(int status) {
  if (!WIFSIGNALED(status)) return fmt::format("etcd exited with status {}", WEXITSTATUS(status));
  return fmt::format("etcd was ended by signal {}{}", WTERMSIG(status),
                     WTERMSIG(status) == SIGKILL ? " (SIGKILL), which usually means that it ran out of memory" : "");
}

}  // namespace

std::string client_url(const EtcdSettings& settings) {
  return fmt::format("https://{}:{}", settings.host, settings.client_port);
}
std::string peer_url(const EtcdSettings& settings) {
  return fmt::format("https://{}:{}", settings.host, settings.peer_port);
}

std::string wal_directory(const EtcdSettings& settings) {
  return settings.data_dir + "/member/member/wal";
}

void for_fields(Is<EtcdMarker> auto& marker, auto field) {
  field("member", marker.member);
  field("disk", marker.disk);
  field("cluster", marker.cluster);
}

Result<std::optional<EtcdMarker>> read_marker(io::Disk& disk, const std::string& data_dir) {
  const std::string path = data_dir + "/marker.json";
  auto text = read_small(disk, path);
  if (!text && text.error().code == ErrorCode::not_found) return std::optional<EtcdMarker>{};
  if (!text) return std::move(text).error();
  auto marker = decode_fields<EtcdMarker>(*text, Strictness::complete);
  if (marker) return std::optional(*std::move(marker));
  return make_error(ErrorCode::corrupt, Subject::file,
                    path +
                        " cannot be parsed; it records the owner of the etcd data in this directory. Restore the "
                        "file, or move the directory away so that this node joins etcd as a new member");
}

Result<void> write_marker(io::Disk& disk, const std::string& data_dir, const EtcdMarker& marker) {
  return pki::replace_file(disk, data_dir + "/marker.json", format_json_file(json_of(marker)), io::OpenMode::create);
}

bool log_shows_lost_entries(std::string_view log) {
  const auto at = log.rfind("panic: tocommit(");
  if (at == std::string_view::npos) return false;
  const std::string_view panic = log.substr(at);
  if (!panic.substr(0, panic.find('\n')).contains("is out of range [lastIndex(")) return false;
  return !panic.contains("\n{");  // A later JSON line comes from an etcd that was started after the panic.
}

std::vector<std::string> etcd_arguments(const EtcdSettings& settings, EtcdStart start, const std::string& members,
                                        unsigned minor, io::Duration election) {
  std::vector<std::string> out{settings.binary};
  add(out, "name", settings.name);
  add(out, "data-dir", settings.data_dir + "/member");
  std::ranges::move(address_arguments(settings), std::back_inserter(out));
  if (start == EtcdStart::bootstrap || start == EtcdStart::join) {
    add(out, "initial-cluster", members);
  }
  // Pass this on a restart too. If the data turns out to be empty, etcd must not bootstrap a cluster of its own (H3).
  add(out, "initial-cluster-state", start == EtcdStart::bootstrap ? "new" : "existing");
  for (const std::string prefix : {"", "peer-"}) {
    add(out, prefix + "cert-file", settings.certificate);
    add(out, prefix + "key-file", settings.key);
    add(out, prefix + "trusted-ca-file", settings.ca);
    out.push_back("--" + prefix + "client-cert-auth=true");
  }
  add(out, quota_argument, std::to_string(settings.quota));
  add(out, "auto-compaction-mode", "periodic");
  add(out, "auto-compaction-retention", "24h");
  add(out, "heartbeat-interval", "100");
  out.push_back(election_argument(election));
  // This is the default from etcd 3.5 on. Without it, a lagging voter that returns deposes the leader and disrupts
  // elections with terms that it cannot win (Ongaro's thesis, section 9.6).
  add(out, "pre-vote", "true");
  // Otherwise etcd compares a peer's source address with its certificate and rejects peers behind services, load
  // balancers or NAT. The cluster's own CA authenticates the peers.
  constexpr unsigned first_minor_with_feature_flags = 6;
  out.push_back((minor >= first_minor_with_feature_flags ? "--" : "--experimental-") + skip_san_argument);
  if (start == EtcdStart::private_copy) {
    // The checks below would wait for the former members.
    out.insert(out.end(), {"--force-new-cluster", "--unsafe-no-fsync"});
  } else if (minor >= first_minor_with_feature_flags) {
    add(out, "feature-gates", "InitialCorruptCheck=true");  // Stored name.
    add(out, "corrupt-check-time", "1h");
  } else {
    out.emplace_back("--experimental-initial-corrupt-check=true");
    add(out, "experimental-corrupt-check-time", "1h");
  }
  constexpr unsigned first_minor_with_zap_default = 5;
  if (minor < first_minor_with_zap_default) add(out, "logger", "zap");
  add(out, "log-outputs", "stderr");
  return out;
}

EtcdProcess::EtcdProcess(io::Disk& disk, io::Clock& clock, EtcdSettings settings)
    : disk_(disk), clock_(clock), settings_(std::move(settings)) {}

Result<std::string> EtcdProcess::version() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return errno_error(errno, "pipe");
  const auto pid = spawn_etcd({settings_.binary, "--version"}, 0, [&ends](posix_spawn_file_actions_t* actions) {
    ::posix_spawn_file_actions_adddup2(actions, ends[1], STDOUT_FILENO);
  });
  ::close(ends[1]);
  std::string text(KiB, '\0');
  const ssize_t got = pid ? ::read(ends[0], text.data(), text.size()) : 0;
  ::close(ends[0]);
  if (pid) ::waitpid(*pid, nullptr, 0);
  text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
  constexpr std::string_view start = "etcd Version: ";
  const auto at = text.find(start);
  if (at == std::string::npos) {
    return make_error(ErrorCode::not_found, Subject::config,
                      settings_.binary +
                          " is not a working etcd binary; install etcd-server, or set cluster.metadata.managed.binary");
  }
  const auto from = at + start.size();
  return text.substr(from, text.find('\n', from) - from);
}

Result<std::string> EtcdProcess::check_version() {
  HANSA_TRY(std::string own, version());
  HANSA_RETURN_IF_ERROR(check_member_version(read_small(disk_, path("version")).value_or(""), own));
  return own;
}

Result<void> EtcdProcess::record_cluster_version(const std::string& oldest) {
  if (read_small(disk_, path("version")).value_or("") == oldest) return {};
  HANSA_RETURN_IF_ERROR(disk_.make_directories(settings_.data_dir));
  return pki::replace_file(disk_, path("version"), oldest, io::OpenMode::create);
}

std::optional<int> EtcdProcess::running() {
  const auto text = read_small(disk_, path("etcd.pid"));
  if (!text) return std::nullopt;
  int pid = 0;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), pid);
  if (error != std::errc{} || pid <= 1 || end == text->data() + text->size()) return std::nullopt;
  // Reap the process if it is an exited child of ours.
  if (int status = 0; ::waitpid(pid, &status, WNOHANG) == pid) last_exit_ = exit_text(status);
  const std::string started(end + 1, text->data() + text->size());
  const auto stat = stat_of(pid);
  if (stat && stat->state == 'Z') {
    int status = 0;
    const pid_t reaped = ::waitpid(pid, &status, WNOHANG);
    // The main thread is a zombie while the other threads are still exiting, and they still hold etcd's ports.
    if (reaped == 0) return pid;
    if (reaped == pid) last_exit_ = exit_text(status);
  }
  if (!stat || stat->state == 'Z' || !started.starts_with(stat->started + "\n")) return std::nullopt;
  // The pid file in a copied directory refers to the etcd of the original, so check the data directory. A process that
  // has just been started may have no command line yet, because exec is still in progress.
  const auto words = command_line_of(pid);
  if (!words.empty() && !words.contains("--data-dir=" + path("member"))) return std::nullopt;
  return pid;
}

bool EtcdProcess::matches_settings() {
  const auto pid = running();
  if (!pid || (has_slow_elections() && !has_slow_disk())) return false;
  const auto words = command_line_of(*pid);
  auto wanted = address_arguments(settings_);
  add(wanted, quota_argument, std::to_string(settings_.quota));
  const bool any_address =
      words.contains("--" + skip_san_argument) || words.contains("--experimental-" + skip_san_argument);
  return any_address && std::ranges::all_of(wanted, [&words](const auto& word) { return words.contains(word); });
}

Result<bool> EtcdProcess::has_data() {
  const auto info = disk_.info(wal_directory(settings_));
  if (info) return true;
  if (info.error().code == ErrorCode::not_found) return false;
  return info.error();
}

Result<void> EtcdProcess::start(EtcdStart start, const std::string& members, std::optional<io::Duration> election) {
  if (running()) return make_error(ErrorCode::exists, "etcd is already running in " + settings_.data_dir);
  const auto is_forbidden = [&] { return start == EtcdStart::restart && is_retired(); };
  const Error forbidden = make_error(ErrorCode::wrong_state, "etcd's data in " + settings_.data_dir + " is outdated");
  if (is_forbidden()) return forbidden;
  HANSA_RETURN_IF_ERROR(disk_.make_directories(settings_.data_dir));
  const bool creates_cluster = start == EtcdStart::bootstrap;
  HANSA_TRY(const std::string known, creates_cluster ? version() : check_version());
  if (creates_cluster) HANSA_RETURN_IF_ERROR(record_cluster_version(known));
  const unsigned minor = meta::etcd::parse_version(known).minor;
  if (!election) election = has_slow_disk() ? slow_election_timeout : election_timeout;
  auto arguments = etcd_arguments(settings_, start, members, minor, *election);
  const auto log = disk_.info(path("etcd.log"));
  // A failure to rotate the log must not prevent etcd from starting.
  if (log && log->size > rotate_log_size)
    static_cast<void>(disk_.rename(path("etcd.log"), path("etcd.log.1")).has_value());
  const auto to_log = [file = path("etcd.log")](posix_spawn_file_actions_t* actions) {
    ::posix_spawn_file_actions_addopen(actions, STDOUT_FILENO, file.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0640);
    ::posix_spawn_file_actions_adddup2(actions, STDOUT_FILENO, STDERR_FILENO);
  };
  HANSA_TRY(const pid_t pid, spawn_etcd(std::move(arguments), settings_.cores, to_log));
  const auto stat = stat_of(pid);
  const std::string text = fmt::format("{} {}\n", pid, stat ? stat->started : "?");
  // Without the pid file, running() could not find this etcd, and it would hold its ports forever.
  if (auto saved = pki::replace_file(disk_, path("etcd.pid"), text, io::OpenMode::create); !saved) {
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
    return std::move(saved).error().with_context("stopped etcd again because its process id could not be saved");
  }
  if (is_forbidden()) {  // A concurrent retire() may have found no process.
    HANSA_RETURN_IF_ERROR(stop(io::Duration::zero()));
    return forbidden;
  }
  const io::MonotonicTime began = clock_.monotonic();
  while (clock_.monotonic() - began < startup_watch_time) {
    if (!running()) {
      return make_error(ErrorCode::unavailable, "etcd exited immediately after starting (" + last_exit_ +
                                                    "); its log (" + path("etcd.log") + ") ends with:\n" + log_tail());
    }
    sleep_briefly();
  }
  return {};
}

Result<void> EtcdProcess::stop(io::Duration timeout) {
  const auto pid = running();
  if (!pid) return {};
  if (::kill(*pid, SIGTERM) != 0) return errno_error(errno, "stopping etcd");
  const io::MonotonicTime began = clock_.monotonic();
  while (running()) {
    if (clock_.monotonic() - began > timeout && ::kill(*pid, SIGKILL) != 0) return errno_error(errno, "stopping etcd");
    sleep_briefly();
  }
  return {};
}

// The file is empty, so that a full disk accepts it, and it moves with the data.
Result<void> EtcdProcess::retire() {
  const auto created = disk_.open(path("member/retired"), io::OpenMode::create);
  HANSA_RETURN_IF_ERROR(stop(io::Duration::zero()));
  if (!created) return created.error();
  return disk_.sync_directory(path("member"));
}

bool EtcdProcess::is_retired() {
  return disk_.info(path("member/retired")).has_value();
}

Result<void> EtcdProcess::archive_data() {
  if (running()) return make_error(ErrorCode::conflict, "etcd is still running in " + settings_.data_dir);
  HANSA_TRY(const bool data, has_data());
  if (!data) return {};
  for (unsigned i = 1;; ++i) {
    const std::string archive = path("member.old-") + std::to_string(i);
    if (disk_.info(archive)) continue;
    // Move the log with the data. Otherwise a panic in it would be attributed to the next data.
    auto log = disk_.rename(path("etcd.log"), archive + ".log");
    if (!log && log.error().code != ErrorCode::not_found) return log;
    HANSA_RETURN_IF_ERROR(disk_.rename(path("member"), archive));
    return disk_.sync_directory(settings_.data_dir);
  }
}

// etcd opens the log in append mode, so it continues at the new end.
void EtcdProcess::bound_log() {
  const auto log = disk_.info(path("etcd.log"));
  if (!log || log->size <= max_log) return;
  const auto file = disk_.open(path("etcd.log"), io::OpenMode::write);
  if (file) static_cast<void>((*file)->truncate(0).has_value());  // On failure, the next call tries again.
}

std::string EtcdProcess::end_of_log(std::uint64_t bytes) {
  auto file = disk_.open(path("etcd.log"), io::OpenMode::read);
  if (!file) return {};
  const auto size = (*file)->size();
  if (!size) return {};
  std::string text(bytes, '\0');
  const std::uint64_t from = *size > bytes ? *size - bytes : 0;
  const auto got = (*file)->read(from, Bytes(reinterpret_cast<std::byte*>(text.data()), text.size()));
  text.resize(got.value_or(0));
  return text;
}

std::string EtcdProcess::log_tail() {
  return end_of_log(log_tail_bytes);
}

bool EtcdProcess::lost_raft_entries() {
  return !running() && log_shows_lost_entries(end_of_log(panic_bytes));
}

Result<io::Duration> EtcdProcess::probe_disk() {
  HANSA_RETURN_IF_ERROR(disk_.make_directories(settings_.data_dir));
  const auto enough = [this, end = clock_.monotonic() + max_disk_probe_time](const auto& times) {
    return times.size() == probe_writes || clock_.monotonic() >= end;
  };
  HANSA_TRY(const auto times, time_syncs(disk_, clock_, path("probe"), enough));
  return std::ranges::max(times);  // The maximum of 50 samples approximates the 99th percentile.
}

bool EtcdProcess::has_slow_disk() {
  const auto enough = [](const auto& times) {
    return times.size() == slow_disk_writes || times.back() < slow_election_fsync;
  };
  const auto times = time_syncs(disk_, clock_, path("probe"), enough);
  return times && times->back() >= slow_election_fsync;
}

bool EtcdProcess::has_slow_elections() {
  const auto pid = running();
  return pid && command_line_of(*pid).contains(election_argument(slow_election_timeout));
}

}  // namespace hansa::managed_etcd
