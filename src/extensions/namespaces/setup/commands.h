// The commands `hansa namespaces`, `hansa robots`, `hansa apply`, `hansa space` and `hansa can-i`.
#pragma once

#include <memory>
#include <string>

#include "extensions/users/setup/remote_registry.h"

namespace hansa::cli {

void add_namespaces_commands(Commands& commands);
void add_robots_command(Commands& commands);
void add_apply_command(Commands& commands);
void add_space_command(Commands& commands);

// The arguments that all of these commands have.
struct NamespaceTarget {
  CLI::App* command = nullptr;
  std::string config;
  RemoteOptions remote;
  bool json = false;

  // Adds the options, and CONFIG as the last positional argument. Returns `verb`.
  CLI::App* add_to(CLI::App* verb);
  std::string verb() const { return command->get_subcommands().front()->get_name(); }
  // Returns true if the verb was given the option, also with an empty value.
  bool has(const char* option) const { return command->get_subcommands().front()->count(option) > 0; }
};

// A request of the REST API.
struct NamespaceCall {
  const char* method = "GET";
  const char* path = nullptr;  // One of extensions/namespaces/api/routes.h.
  std::string name = {};
  std::string robot = {};
  Json query = Json::object();
  Json body = nullptr;
};

// Sends requests to a registry or to the admin socket. Use it on the main thread. Its methods block.
class NamespaceClient {
 public:
  static Result<NamespaceClient> open(const NamespaceTarget& target);
  Result<Json> send(const NamespaceCall& call);
  // Returns the items of the member `list` of all pages.
  Result<Json> collect(NamespaceCall call, const char* list);

 private:
  std::string root_;
  std::unique_ptr<RemoteRegistry> remote_;
};

// Returns a file for `hansa apply` as the body of its request. "-" names standard input.
Result<Json> read_namespaces_file(const std::string& file);

// These take an account of space, and ignore null. The second returns its texts for a row of a table.
void print_space(const Json& space);
Json space_cells(const Json& space);

// Prints the name and the secret of a robot for `docker login`.
void print_robot_secret(const Json& robot);

}  // namespace hansa::cli
