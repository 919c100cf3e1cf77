// Field collection (section 6.3.2 of the specification): expands fragments and groups fields by their key in the
// response. Private to this module.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <vector>

#include "extensions/search/graphql/document.h"

namespace hansa::graphql {

// The fields of a selection set that have the same key. Never empty.
using FieldGroup = std::vector<const Selection*>;

// Every type condition matches in a valid document, because a schema has no abstract types.
class FieldCollector {
 public:
  // All fragments that `document` spreads must exist and have no cycle. `included` decides on each selection.
  FieldCollector(const Document& document, std::function<bool(const Selection&)> included)
      : document_(document), included_(std::move(included)) {}

  // Returns the groups of an operation's selections, in the order of their first fields.
  std::vector<FieldGroup> collect(std::span<const Selection> selections);
  // Returns the groups of the merged selections of `parents`.
  std::vector<FieldGroup> collect(const FieldGroup& parents);

  // Returns whether all calls together have visited more than max_cost selections. Results are then incomplete.
  bool exhausted() const;

 private:
  struct Level;
  void visit(std::span<const Selection> selections, Level& level);

  const Document& document_;
  std::function<bool(const Selection&)> included_;
  std::size_t cost_ = 0;
};

}  // namespace hansa::graphql
