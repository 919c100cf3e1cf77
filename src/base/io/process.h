// The interface for running another program to its end, within limits.
//
// The program inherits no environment variable and no file descriptor, and its standard input is empty. It runs at a
// lower priority than this process, and is the first to be killed when memory runs out. It is killed if this process
// dies, and the processes that it has started are killed when run() ends.
//
// Thread safety: all methods may be called concurrently from any executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::io {

inline constexpr std::size_t max_diagnostic_bytes = 8 * KiB;

struct Command {
  std::string program;                        // An absolute path.
  std::vector<std::string> arguments = {};    // Every user of the machine can read them, so they must hold no secret.
  std::vector<std::string> environment = {};  // Entries of the form "NAME=value".
  std::string directory = "/";                // The working directory.
  Duration timeout = std::chrono::minutes(1);
  std::size_t max_output_bytes = MiB;  // Of standard output.
  std::uint64_t max_file_bytes = GiB;  // Of each file that the program writes.
};

struct Exit {
  int status = 0;           // The exit status. It is 0 if a signal ended the program.
  int signal = 0;           // The number of that signal, or 0.
  std::string output;       // Standard output.
  std::string diagnostics;  // The first max_diagnostic_bytes of standard error.
  bool succeeded() const { return status == 0 && signal == 0; }
};

class Process {
 public:
  virtual ~Process() = default;
  // Returns the absolute path of an executable file, or nullopt. A name without '/' is looked up in PATH. Blocks.
  virtual std::optional<std::string> find(const std::string& program) = 0;
  // Runs the program. Kills it and fails with ErrorCode::timeout, too_large or cancelled if it exceeds its time or its
  // output limit, or if the task is cancelled. Fails like errno_error() if it cannot be started. In all cases the
  // program has ended when the task ends.
  virtual Task<Result<Exit>> run(Command command) = 0;
};

}  // namespace hansa::io
