// Call is what the handler of a command receives: the values of its options, the registry that they select, and the
// choice between text and JSON.
//
// Thread safety: use it on the main thread. Requests block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "host/cli/client.h"
#include "host/cli/output.h"
#include "host/cli/values.h"
#include "host/config/config.h"

namespace hansa::cli {

struct Command;
struct Option;

// Prints an answer for people, with the functions of host/cli/output.h.
using Printer = std::function<void(const Json& answer)>;

// Returns the error for an answer that this version cannot read.
Error unknown_form(const std::string& detail);

// Like read_answer(), but fails with ErrorCode::corrupt if a field has another type than this version expects.
template <class Struct>
Result<Struct> checked_answer(const Json& json) {
  Struct answer;
  if (auto read = read_fields(json, answer, Strictness::typed); !read) return unknown_form(read.error().message);
  return answer;
}

// Returns a Printer that reads the answer into its struct (base/answer.h), and passes that to `print`.
template <class Struct>
Printer printer_of(auto print) {
  return [print](const Json& answer) { print(read_answer<Struct>(answer)); };
}

class Call {
 public:
  using Values = std::map<std::string, std::vector<std::string>>;  // Of the options that were given, by their names.

  Call(const Command& command, Values values);
  // Checks the values against their declarations, runs the handler, prints any error, and returns the exit code.
  int run();
  // Sets the exit code of a handler that returns no error.
  void set_exit_code(int code) { exit_code_ = code; }

  // The values. `name` is "NAME" or "--name". The result is empty if the option was not given, or has the value of
  // Option::or_word().
  bool has(const std::string& name) const;
  std::string text(const std::string& name) const;  // As it was written.
  std::vector<std::string> texts(const std::string& name) const;
  std::optional<std::uint64_t> number(const std::string& name) const;  // Also the bytes of a size.
  std::optional<io::Duration> duration(const std::string& name) const;
  std::optional<io::WallTime> time(const std::string& name) const;
  // Returns a request with the given options that have an Option::field(), each of which must be its member. A flag is
  // true, a size is a number of bytes, a time is RFC 3339 text, a duration is text such as "36h", a repeated option is
  // a list, and or_word() is null.
  template <class Struct>
  Result<Struct> request() const {
    Struct filled;
    HANSA_RETURN_IF_ERROR(decode_request(fields(), filled, {.checks_only_types = true}));
    return filled;
  }
  bool json() const { return has("--json"); }
  // Fails if the image in the argument `name` begins with HOST:PORT/. A host without a port only gets a note, because
  // "docker.io/library/alpine" is also a valid repository.
  Result<void> check_no_host(const std::string& name) const;

  // Returns the name of the selected registry, or an empty string for a node on this machine.
  Result<std::string> selected_registry() const;
  // Returns the client of the registry that CONFIG, --root or --registry selects. Without them, it is the default
  // registry (host/cli/target.h), or else the server on the default data directory. It lives as long as this call.
  Result<Client*> client();
  // Returns the configuration that CONFIG or --root selects, or the built-in one. Fails if neither was given and the
  // user has a default registry, because the user would expect the command to act on that one.
  Result<config::Config> config() const;

  // These are the methods of client().
  Result<Json> send(const Request& request);
  Result<Json> stream(const Request& request, const Printer& on_line);
  Result<void> for_each_page(Request request, const std::function<bool(const Json& page)>& wants_more);
  // Returns the objects in the list `name` of all pages.
  Result<Json> collect(Request request, FieldName name);

  // Prints `answer` if --json was given, also the fields unknown to this version, and otherwise the form for people.
  void print(const Json& answer, const Printer& for_people) const;
  void print(const Json& answer, const std::string& line) const;
  void print(const Json& answer, const Lines& lines) const;
  // Prints the result of collect() as a table, or as {name: [...]}.
  Result<void> list(Request request, FieldName name, const Columns& columns);

  // Returns the answer of an operation, which --json does not print.
  template <class Operation>
  Result<typename Operation::Answer> ask(const Operation& operation, const typename Operation::Request& fields = {}) {
    HANSA_TRY(const Json answer, send(request_for(operation, fields)));
    return checked_answer<typename Operation::Answer>(answer);
  }
  // Sends an operation, and prints its answer like print(). `for_people` is a line, or a function of the answer.
  template <class Operation, class ForPeople>
  Result<void> perform(const Operation& operation, const typename Operation::Request& fields, ForPeople for_people) {
    HANSA_TRY(const Json answer, send(request_for(operation, fields)));
    if constexpr (std::convertible_to<ForPeople, std::string>) {
      print(answer, std::string(for_people));
    } else {
      print(answer, printer_of<typename Operation::Answer>(for_people));
    }
    return {};
  }
  // The same with the fields of request().
  template <class Operation>
  Result<void> perform(const Operation& operation, auto for_people) {
    HANSA_TRY(const auto filled, request<typename Operation::Request>());
    return perform(operation, filled, for_people);
  }

 private:
  Json json_value(const Option& option) const;
  Json fields() const;

  const Command& command_;
  Values values_;
  io::WallTime began_;  // Relative times count from here.
  std::unique_ptr<Client> client_;
  int exit_code_ = 0;
};

}  // namespace hansa::cli
