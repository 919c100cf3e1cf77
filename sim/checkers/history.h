// History records the operations on one register (a tag, a manifest or a blob) and checks that they are linearizable:
// there must be a single order in which each operation takes effect between its call and its response. An operation
// with an unknown outcome may take effect at any time after its call, or never.
//
// The check is Wing and Gong's search with memoisation of visited states.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/io/clock.h"

namespace hansa::sim {

// One operation on a register. An empty string stands for an absent value.
struct Operation {
  enum class Kind : std::uint8_t {
    write,    // Sets the register to `value`.
    remove,   // Clears the register, which was not empty.
    erase,    // Clears the register if it contains `value`.
    read,     // Observes `value`.
    swap,     // Sets the register to `value`; it contained `expected`.
    differs,  // Observes a value other than `expected`, as a rejected swap does.
  };
  Kind kind = Kind::read;
  std::string value;
  io::Duration began{};
  io::Duration ended{};  // Valid only if `known` is set.
  bool known = true;     // False if the client did not learn the outcome. Always true for reads.
  std::string actor;     // Identifies the client in violation reports.
  std::string expected = {};
};

class History {
 public:
  // If `vanishes` is set, the value may disappear at any time, as when an untagged manifest is garbage-collected.
  explicit History(bool vanishes = false) : vanishes_(vanishes) {}

  void add(Operation operation) { operations_.push_back(std::move(operation)); }
  const std::vector<Operation>& operations() const { return operations_; }

  // Returns an empty string if the history is linearizable, starting from an empty register. Otherwise returns the
  // reason and the history.
  std::string check() const;

 private:
  const bool vanishes_;
  std::vector<Operation> operations_;
};

}  // namespace hansa::sim
