#include "base/io/asio/posix_process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "base/io/asio/event_loops.h"

namespace hansa::io::asio::posix_process_test {
namespace {

Task<void> run_into(Process* process, Command command, Result<Exit>* out) {
  *out = co_await process->run(std::move(command));
}

Result<Exit> run_command(Command command, bool cancel = false) {
  EventLoops loops(1);
  const auto process = posix_process();
  Result<Exit> exit = Exit{};
  run_until_stopped(loops.executor(0), run_into(process.get(), std::move(command), &exit), [cancel] { return cancel; });
  return exit;
}

Command shell(std::string script) {
  return {.program = "/bin/sh", .arguments = {"-c", std::move(script)}, .timeout = std::chrono::minutes(5)};
}

TEST(PosixProcess, ReturnsOutputDiagnosticsAndStatus) {
  Command command = shell("cat; echo $GIVEN$HOME; pwd; head -c 100000 /dev/zero >&2; exit 3");
  command.environment = {"GIVEN=value"};
  command.directory = "/proc";
  const auto exit = run_command(command);
  ASSERT_TRUE(exit) << describe(exit.error());
  EXPECT_EQ(exit->output, "value\n/proc\n");
  EXPECT_EQ(exit->diagnostics.size(), max_diagnostic_bytes);
  EXPECT_EQ(exit->status, 3);
  EXPECT_FALSE(exit->succeeded());
}

TEST(PosixProcess, InheritsNoDescriptorAndNoBlockedSignal) {
  const int descriptor = ::open("/dev/null", O_RDONLY);
  const auto exit = run_command(shell("test -e /proc/$$/fd/" + std::to_string(descriptor) + " || kill -TERM $$"));
  ::close(descriptor);
  ASSERT_TRUE(exit) << describe(exit.error());
  EXPECT_EQ(exit->signal, SIGTERM);
}

TEST(PosixProcess, EndsWithTheProgramAlthoughItsChildKeepsThePipes) {
  const auto exit = run_command(shell("sleep 3600 & echo done"));
  ASSERT_TRUE(exit) << describe(exit.error());
  EXPECT_EQ(exit->output, "done\n");
}

TEST(PosixProcess, KillsAProgramAtItsLimits) {
  Command slow = shell("exec sleep 3600");
  EXPECT_EQ(run_command(slow, true).error().code, ErrorCode::cancelled);
  slow.timeout = std::chrono::milliseconds(50);
  EXPECT_EQ(run_command(slow).error().code, ErrorCode::timeout);
  EXPECT_EQ(run_command(shell("exec yes")).error().code, ErrorCode::too_large);
}

TEST(PosixProcess, ReportsAMissingProgram) {
  EXPECT_EQ(run_command({.program = "/absent/program"}).error().code, ErrorCode::not_found);
  EXPECT_EQ(posix_process()->find("/bin/sh"), "/bin/sh");
  EXPECT_TRUE(posix_process()->find("sh"));
  EXPECT_FALSE(posix_process()->find("/etc/passwd"));
  EXPECT_FALSE(posix_process()->find("absent-program"));
}

}  // namespace
}  // namespace hansa::io::asio::posix_process_test
