#include "host/server/container.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string>
#include <string_view>

namespace hansa::server {
namespace {

constexpr const char* container_variable = "HANSA_CONTAINER";
constexpr int killed_exit_base = 128;  // As in a shell.

bool variable_is_one(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr && std::string_view(value) == "1";
}

// `signals` must be blocked.
int forward_and_reap(pid_t command, const sigset_t& signals) {
  while (true) {
    siginfo_t signal{};
    if (::sigwaitinfo(&signals, &signal) < 0) continue;
    // A terminal sends these to the child as well.
    const bool typed = signal.si_code == SI_KERNEL && (signal.si_signo == SIGINT || signal.si_signo == SIGQUIT);
    if (signal.si_signo != SIGCHLD && !typed) ::kill(command, signal.si_signo);
    int status = 0;
    for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;) {
      if (ended == command) return WIFEXITED(status) ? WEXITSTATUS(status) : killed_exit_base + WTERMSIG(status);
    }
  }
}

}  // namespace

bool runs_in_container() {
  return variable_is_one(container_variable);
}

Result<std::optional<int>> act_as_init() {
  if (::getpid() != 1) return std::optional<int>();
  sigset_t signals;
  sigset_t before;
  ::sigemptyset(&signals);
  for (const int number : {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM}) ::sigaddset(&signals, number);
  ::pthread_sigmask(SIG_BLOCK, &signals, &before);
  const pid_t command = ::fork();
  if (command < 0) return errno_error(errno, "starting the command below process 1");
  if (command > 0) return std::optional(forward_and_reap(command, signals));
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  ::setenv(container_variable, "1", 1);
  // Socket activation names the process that may use the socket.
  if (variable_is_one("LISTEN_PID")) ::setenv("LISTEN_PID", std::to_string(::getpid()).c_str(), 1);
  return std::optional<int>();
}

}  // namespace hansa::server
