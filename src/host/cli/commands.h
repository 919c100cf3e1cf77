// Declares the commands of `hansa`. The parser, the help, the manual and docs/reference/cli.md all follow from these
// declarations (ADR 79).
//
//   Command& auth = commands.add(Topic::access, "auth", "Manage sessions and API keys").details(auth_help);
//   auth.verb("revoke", "Revoke an API key")
//       .with({text_option("--id", "ID", "Its id").required().field(&requests::KeyRevocation::id)})
//       .anywhere([](Call& call) { return call.perform(operations::revoke_key, "revoked the key"); });
//
// Thread safety: use it on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <vector>

#include "cluster/status/answers.h"
#include "host/cli/call.h"
#include "host/cli/command_parts.h"
#include "host/cli/options.h"
#include "host/config/config.h"
#include "host/server/log.h"

namespace hansa::cli {

// What `hansa serve` is about to do.
struct ServePlan {
  const Call& call;  // Has the options that extensions have added to the command.
  std::string file;  // Empty without a configuration file.
  std::string join;  // The option --join, or empty.
  config::Config config;
  std::string description = {};  // For the first line of a server without a file, if it is not a plain registry.
  // If set, it runs instead of a store node and returns the exit code.
  std::function<int(io::Clock&, server::ServerLog&)> run = nullptr;
};

// The headings of `hansa --help`, in order.
enum class Topic : std::uint8_t { server, client, access, images, replication, backup };

// Runs a command. An error is printed, and makes the exit code 1.
using Handler = std::function<Result<void>(Call&)>;

// A command, or a verb below one. It needs verbs, a handler, or both. References to it stay valid.
struct Command {
  enum class Reach : std::uint8_t { none, this_machine, anywhere };
  // Options of which the user must give at least one.
  struct Choice {
    std::vector<std::string> names;
    bool exclusive = false;
  };

  std::string name;
  std::string summary;  // One line without a full stop.
  Options options = {};
  Topic topic = Topic::server;
  std::string alias = {};
  std::string footer = {};
  std::vector<Choice> choices = {};
  Reach reach = Reach::none;
  std::string local_reason = {};
  Handler handler = nullptr;
  std::list<Command> verbs = {};

  // Returns null if the command has no such option.
  const Option* find_option(std::string_view option_name) const;

  // Adds a verb and returns it. The methods after this one return this command.
  Command& verb(const char* verb_name, const char* verb_summary, Options verb_options = {});
  Command& with(Options more);
  // Sets the text below the options. Lines that start with two spaces are examples.
  Command& details(std::string text);
  Command& exactly_one_of(Options alternatives);
  Command& at_least_one_of(Options alternatives);

  // Each of the next three sets the handler. Call it after the arguments are declared, because CONFIG must be the last.

  // The command works through a node's socket and over the network. Adds CONFIG, --root, --json, --registry and the
  // options for TLS.
  Command& anywhere(Handler run);
  // The command needs a node's socket or its files. Adds CONFIG, --root and --json, and refuses --registry. `reason`
  // completes "This command runs only on a node, because ...".
  Command& local(std::string reason, Handler run);
  // The command addresses no registry, like `hansa schema`. Adds no option.
  Command& standalone(Handler run);
};

// Returns --ca-file, --cert-file and --key-file, and the files that a call has named with them.
Options tls_options();
io::HttpTls tls_files_of(const Call& call);

class Commands {
 public:
  std::list<Command> all;
  std::vector<std::function<Result<void>(ServePlan&)>> before_serving;
  std::vector<void (*)(const answers::ClusterStatus&)> status_printers;  // Each adds to `hansa cluster status`.

  Command& add(Topic topic, const char* name, const char* summary, Options options = {});
  // Returns a command, to which an extension may add options or verbs. REQUIRES: it has been added.
  Command& find(std::string_view name);
};

}  // namespace hansa::cli
