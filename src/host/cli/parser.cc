#include "host/cli/parser.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/strings.h"
#include "host/config/check.h"

namespace hansa::cli {
namespace {

constexpr std::size_t summary_column = 30;
constexpr std::array topic_headings = {  // In the order of Topic.
    "Commands for servers and clusters", "Commands for this client",        "Commands for users and access",
    "Commands for images and space",     "Commands for mirrors and caches", "Commands for backups and migration"};

// Declares only the verbs among `words`, because all of them would take a sixth of the time of a short command.
void declare_to_parser(const Command& command, const std::vector<std::string>& words, CLI::App& parser) {
  for (const Option& option : command.options) {
    if (option.kind == ValueKind::none) {
      parser.add_flag(option.names)->disable_flag_override();  // Otherwise --force=false would count as --force.
    } else {
      parser.add_option(option.names)->take_all()->envname(option.variable);
    }
  }
  // A local command accepts the option only to explain why it does not apply.
  if (command.reach == Command::Reach::this_machine) parser.add_option("--registry")->take_all();
  parser.require_subcommand(0, 1);
  for (const Command& verb : command.verbs) {
    if (std::ranges::count(words, verb.name) + std::ranges::count(words, verb.alias) == 0) continue;
    CLI::App* const below = parser.add_subcommand(verb.name);
    if (!verb.alias.empty()) below->alias(verb.alias);
    declare_to_parser(verb, words, *below);
  }
}

// Moves `found` to the last command that was named, and returns its parser. An option counts wherever it stands, so
// that `hansa space --registry HOST prune` does not prune another registry.
const CLI::App& follow_verbs(const CLI::App& parser, Invocation& found) {
  for (const Option& option : found.command->options) {
    for (const std::string& value : parser.get_option(option.name())->results()) {
      found.values[option.name()].push_back(value);
    }
  }
  for (const Command& verb : found.command->verbs) {
    const auto parsed = parser.get_subcommands(
        [&](const CLI::App* below) { return below->get_name() == verb.name && below->parsed(); });
    if (parsed.empty()) continue;
    found.command = &verb;
    found.path += " " + verb.name;
    return follow_verbs(*parsed.front(), found);
  }
  return parser;
}

// `unused` has the words that the parser could not place.
std::string missing_command(const Command& command, const std::vector<std::string>& unused) {
  std::vector<std::string> known;
  for (const Command& verb : command.verbs) known.push_back(verb.name);
  const std::string list = "the commands are " + strings::join(known, ", ");
  if (unused.empty() || unused.front().starts_with('-')) return "a command is required; " + list;
  const std::string near = config::nearest(unused.front(), known);
  return "unknown command \"" + unused.front() + "\"; " + (near.empty() ? list : "did you mean \"" + near + "\"?");
}

std::string help_row(const std::string& term, const std::string& summary) {
  const std::string start = "  " + term + "  ";
  if (start.size() <= summary_column) return fmt::format("\n{:<{}}{}", start, summary_column, summary);
  return "\n  " + term + "\n" + std::string(summary_column, ' ') + summary;
}

// Returns text such as " TIME|never", or an empty string for a flag.
std::string value_in_help(const Option& option) {
  std::string value = option.allowed.empty() ? option.value_name : strings::join(option.allowed, "|");
  if (!option.word.empty()) value += "|" + option.word;
  return value.empty() ? value : " " + value;
}

std::string usage_of(const Command& command) {
  std::string usage = command.handler ? " [OPTIONS]" : "";
  std::string arguments;
  for (const Option& option : command.options) {
    if (option.is_argument()) {
      arguments += option.is_required ? " " + option.name() : " [" + option.name() + "]";
    } else if (option.is_required) {
      usage += " " + option.name() + value_in_help(option);
    }
  }
  if (!command.verbs.empty()) usage += command.handler ? " [COMMAND]" : " COMMAND";
  return usage + arguments;
}

std::string verbs_in_help(const Command& command, bool by_topic) {
  std::array<std::string, topic_headings.size()> rows;
  for (const Command& verb : command.verbs) {
    rows.at(std::to_underlying(verb.topic)) +=
        help_row(verb.alias.empty() ? verb.name : verb.name + ", " + verb.alias, verb.summary);
  }
  std::string text;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (!rows[i].empty()) text += fmt::format("\n\n{}:{}", by_topic ? topic_headings[i] : "Commands", rows[i]);
  }
  return text;
}

}  // namespace

Result<Invocation> parse_command_line(const Command& program, int argc, const char* const* argv) {
  CLI::App parser("", program.name);
  declare_to_parser(program, std::vector<std::string>(argv, argv + argc), parser);
  Invocation found{.command = &program, .path = program.name};
  std::string problem;
  try {
    parser.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    found.wants_help = error.get_exit_code() == 0;
    problem = error.what();
  }
  const CLI::App& last = follow_verbs(parser, found);
  const Command& command = *found.command;
  const bool is_unknown = !command.handler && !last.remaining().empty();
  if (found.wants_help && !is_unknown) return found;
  for (const auto& given : found.values) {
    if (command.find_option(given.first) == nullptr) problem = given.first + " does not apply to " + found.path;
  }
  if (!command.handler) problem = missing_command(command, last.remaining());
  if (command.reach == Command::Reach::this_machine && last.count("--registry") > 0) {
    problem = "--registry: this command runs only on a node, because " + command.local_reason;
  }
  if (problem.empty()) return found;
  return make_error(ErrorCode::invalid, problem + " (see " + found.path + " --help)");
}

std::string help_text(const Command& command, const std::string& path) {
  std::string arguments;
  std::string options;
  for (const Option& option : command.options) {
    const std::string fallback = option.variable.empty() ? "" : " (default: $" + option.variable + ")";
    (option.is_argument() ? arguments : options) +=
        help_row(option.names + value_in_help(option) + (option.is_repeated ? " ..." : ""), option.summary + fallback);
  }
  std::string text = command.summary + "\nUsage: " + path + usage_of(command);
  text += verbs_in_help(command, path == command.name);
  if (!arguments.empty()) text += "\n\nArguments:" + arguments;
  text += "\n\nOptions:" + options + help_row("-h,--help", "Print this help");
  for (const auto& [names, exclusive] : command.choices) {
    text += fmt::format("\n\nGive {} one of {}.", exclusive ? "exactly" : "at least", strings::join(names, ", "));
  }
  if (!command.local_reason.empty())
    text += "\n\nThis command runs only on a node, because " + command.local_reason + ".";
  return command.footer.empty() ? text : text + "\n\n" + command.footer;
}

}  // namespace hansa::cli
