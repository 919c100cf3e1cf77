#include "host/cli/commands.h"

#include <algorithm>
#include <utility>

namespace hansa::cli {
namespace {

Options options_for_a_node() {
  return {argument("CONFIG", "Configuration file of a node on this machine").optional(), flag("--json", "Print JSON"),
          text_option("--root", "DIR", "Data directory of a node, instead of CONFIG").excludes("CONFIG")};
}

}  // namespace

Options tls_options() {
  return {file_option("--ca-file", "PEM file of an authority to trust for the registry"),
          file_option("--cert-file", "PEM file of a client certificate to log in with").needs("--key-file"),
          file_option("--key-file", "PEM file of its private key").needs("--cert-file")};
}

io::HttpTls tls_files_of(const Call& call) {
  return {.ca_files = call.texts("--ca-file"),
          .certificate_file = call.text("--cert-file"),
          .key_file = call.text("--key-file")};
}

const Option* Command::find_option(std::string_view option_name) const {
  const auto found = std::ranges::find(options, option_name, &Option::name);
  return found == options.end() ? nullptr : &*found;
}

Command& Command::verb(const char* verb_name, const char* verb_summary, Options verb_options) {
  return verbs.emplace_back(Command{verb_name, verb_summary, std::move(verb_options)});
}

Command& Command::with(Options more) {
  for (Option& option : more) options.push_back(std::move(option));
  return *this;
}

Command& Command::details(std::string text) {
  footer = std::move(text);
  return *this;
}

Command& Command::at_least_one_of(Options alternatives) {
  Choice& choice = choices.emplace_back();
  for (const Option& option : alternatives) choice.names.push_back(option.name());
  return with(std::move(alternatives));
}

Command& Command::exactly_one_of(Options alternatives) {
  at_least_one_of(std::move(alternatives)).choices.back().exclusive = true;
  return *this;
}

Command& Command::anywhere(Handler run) {
  reach = Reach::anywhere;
  handler = std::move(run);
  Option registry =
      text_option("--registry", "HOST", "Registry to ask over the network (default: that of hansa login)");
  registry.excluded = {"CONFIG", "--root"};
  return with(options_for_a_node()).with({registry}).with(tls_options());
}

Command& Command::local(std::string reason, Handler run) {
  reach = Reach::this_machine;
  local_reason = std::move(reason);
  handler = std::move(run);
  return with(options_for_a_node());
}

Command& Command::standalone(Handler run) {
  handler = std::move(run);
  return *this;
}

Command& Commands::add(Topic topic, const char* name, const char* summary, Options options) {
  return all.emplace_back(Command{name, summary, std::move(options), topic});
}

Command& Commands::find(std::string_view name) {
  const auto found = std::ranges::find(all, name, &Command::name);
  HANSA_ASSERT(found != all.end(), "the command has been added");
  return *found;
}

}  // namespace hansa::cli
