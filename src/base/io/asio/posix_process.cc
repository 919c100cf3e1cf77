#include "base/io/asio/posix_process.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <stop_token>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "base/io/wait.h"

namespace hansa::io::asio {
namespace {

constexpr int child_niceness = 5;
// How soon a cancellation is noticed, and an exit of the program while its children keep the pipes open.
constexpr int child_poll_ms = 20;
constexpr unsigned close_range_on_exec = 4;  // CLOSE_RANGE_CLOEXEC, which older C libraries do not define.

// Carries data from the child to this process.
class ChildPipe {
 public:
  ChildPipe() = default;
  ChildPipe(const ChildPipe&) = delete;
  ChildPipe& operator=(const ChildPipe&) = delete;
  ~ChildPipe() {
    close_end(ends_[0]);
    close_end(ends_[1]);
  }

  Result<void> open() {
    if (::pipe2(ends_.data(), O_CLOEXEC) != 0) return errno_error(errno, "creating a pipe");
    return {};
  }
  int reader() const { return ends_[0]; }  // -1 after the end of the data.
  int writer() const { return ends_[1]; }
  void close_writer() { close_end(ends_[1]); }

  // Reads once, and appends to `out` until that has `limit` bytes.
  void read_into(std::string& out, std::size_t limit) {
    std::array<char, 64 * KiB> piece;
    const ssize_t count = ::read(ends_[0], piece.data(), piece.size());
    if (count > 0) out.append(piece.data(), std::min(static_cast<std::size_t>(count), limit - out.size()));
    if (count == 0 || (count < 0 && errno != EINTR)) close_end(ends_[0]);
  }

 private:
  static void close_end(int& end) {
    if (end >= 0) ::close(std::exchange(end, -1));
  }
  std::array<int, 2> ends_{-1, -1};
};

// Everything that the child needs, because it must not allocate memory.
struct ChildSetup {
  const Command& command;
  std::vector<char*> arguments;
  std::vector<char*> environment;
  pid_t parent = 0;
  ChildPipe output = {};
  ChildPipe diagnostics = {};
  ChildPipe failure = {};  // Receives errno if the program cannot be started.
};

std::vector<char*> c_strings(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// Runs in the memory of the parent, so it may only make system calls.
[[noreturn]] void become_program(const ChildSetup& setup) {
  struct sigaction standard{};
  for (int number = 1; number < NSIG; ++number) ::sigaction(number, &standard, nullptr);
  sigset_t none;
  ::sigemptyset(&none);
  const rlimit no_core{0, 0};
  const rlimit file_size{setup.command.max_file_bytes, setup.command.max_file_bytes};
  // These four may fail without harm: on an old kernel, or if the present limits are already stricter.
  ::syscall(SYS_close_range, 3U, ~0U, close_range_on_exec);
  ::setrlimit(RLIMIT_CORE, &no_core);
  ::setrlimit(RLIMIT_FSIZE, &file_size);
  ::setpriority(PRIO_PROCESS, 0, std::max(child_niceness, ::getpriority(PRIO_PROCESS, 0)));
  // The kernel sends the signal when the parent's thread ends, which is why each program has its own thread.
  const bool ready = ::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && ::getppid() == setup.parent && ::setsid() >= 0 &&
                     ::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO) >= 0 &&
                     ::dup2(setup.output.writer(), STDOUT_FILENO) >= 0 &&
                     ::dup2(setup.diagnostics.writer(), STDERR_FILENO) >= 0 &&
                     ::chdir(setup.command.directory.c_str()) == 0 && ::sigprocmask(SIG_SETMASK, &none, nullptr) == 0;
  if (ready) ::execve(setup.command.program.c_str(), setup.arguments.data(), setup.environment.data());
  const int error = errno;
  [[maybe_unused]] const ssize_t written = ::write(setup.failure.writer(), &error, sizeof error);
  ::_exit(EXIT_FAILURE);
}

// posix_spawn() cannot set the signal for the death of the parent, and fork() would copy the server's page tables.
[[gnu::noinline]] pid_t start_child(const ChildSetup& setup) {
  const pid_t pid = ::vfork();          // NOLINT(clang-analyzer-security.insecureAPI.vfork)
  if (pid == 0) become_program(setup);  // NOLINT(clang-analyzer-unix.Vfork)
  return pid;
}

// Leaves the child unreaped, so that its id cannot be reused before its process group is killed.
bool has_exited(pid_t pid) {
  siginfo_t info{};
  return ::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

// Returns when the child has exited and its pipes are empty.
Result<void> collect_output(ChildSetup& setup, pid_t pid, const std::stop_token& stop, Exit& exit) {
  int error = 0;
  if (::read(setup.failure.reader(), &error, sizeof error) == sizeof error) {
    return errno_error(error, "starting " + setup.command.program);
  }
  std::ofstream(fmt::format("/proc/{}/oom_score_adj", pid)) << "1000";
  const std::size_t limit = setup.command.max_output_bytes;
  while (!stop.stop_requested()) {
    const bool exited = has_exited(pid);
    std::array<pollfd, 2> pipes{{{setup.output.reader(), POLLIN, 0}, {setup.diagnostics.reader(), POLLIN, 0}}};
    if (::poll(pipes.data(), pipes.size(), exited ? 0 : child_poll_ms) == 0 && exited) return {};
    if (pipes[0].revents != 0) setup.output.read_into(exit.output, limit + 1);
    if (pipes[1].revents != 0) setup.diagnostics.read_into(exit.diagnostics, max_diagnostic_bytes);
    if (exit.output.size() > limit) {
      return make_error(ErrorCode::too_large, fmt::format("the program wrote more than {} bytes", limit));
    }
  }
  return make_error(ErrorCode::cancelled, "the program was stopped");
}

Result<Exit> run_child(Command command, const std::stop_token& stop) {
  command.arguments.insert(command.arguments.begin(), command.program);
  ChildSetup setup{command, c_strings(command.arguments), c_strings(command.environment), ::getpid()};
  for (ChildPipe* pipe : {&setup.output, &setup.diagnostics, &setup.failure}) HANSA_RETURN_IF_ERROR(pipe->open());
  sigset_t all;  // No handler of this process may run in the child.
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
  const pid_t pid = start_child(setup);
  if (pid < 0) return errno_error(errno, "starting " + command.program);
  for (ChildPipe* pipe : {&setup.output, &setup.diagnostics, &setup.failure}) pipe->close_writer();
  Exit exit;
  const Result<void> collected = collect_output(setup, pid, stop, exit);
  ::kill(-pid, SIGKILL);
  int status = 0;
  if (::waitpid(pid, &status, 0) < 0) return errno_error(errno, "waiting for " + command.program);
  HANSA_RETURN_IF_ERROR(collected);
  exit.status = WIFEXITED(status) ? WEXITSTATUS(status) : 0;
  exit.signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  return exit;
}

Task<Result<Exit>> run_on_thread(Command command) {
  std::jthread thread;
  auto ended = wait_for<Result<Exit>>([&](Completion<Result<Exit>> completion) -> Work {
    try {
      thread = std::jthread(
          [&command, completion](const std::stop_token& stop) { completion.complete(run_child(command, stop)); });
    } catch (const std::system_error& error) {
      completion.complete(errno_error(error.code().value(), "starting a thread"));
    }
    return [&thread] { thread.request_stop(); };
  });
  co_return co_await ended;
}

std::optional<std::string> executable_at(const std::filesystem::path& path) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(path, ignored) || ::access(path.c_str(), X_OK) != 0) return std::nullopt;
  return std::filesystem::absolute(path, ignored).string();
}

class PosixProcess final : public Process {
 public:
  std::optional<std::string> find(const std::string& program) override {
    if (program.contains('/')) return executable_at(program);
    const char* path = std::getenv("PATH");
    for (const auto entry : std::views::split(std::string_view(path != nullptr ? path : "/usr/bin"), ':')) {
      const std::filesystem::path directory{std::string_view(entry)};
      if (!directory.is_absolute()) continue;
      if (auto found = executable_at(directory / program)) return found;
    }
    return std::nullopt;
  }

  Task<Result<Exit>> run(Command command) override {
    const Duration timeout = command.timeout;
    return with_deadline(timeout, run_on_thread(std::move(command)));
  }
};

}  // namespace

std::unique_ptr<Process> posix_process() {
  return std::make_unique<PosixProcess>();
}

}  // namespace hansa::io::asio
