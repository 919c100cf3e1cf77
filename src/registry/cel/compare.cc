#include "registry/cel/compare.h"

#include <limits>

namespace hansa::cel {
namespace {

static_assert(std::numeric_limits<long double>::digits >= 64, "long double must hold every 64-bit integer exactly");

std::optional<long double> exact_number(const Value& value) {
  switch (value.kind()) {
    case Kind::integer: return static_cast<long double>(value.as<std::int64_t>());
    case Kind::unsigned_integer: return static_cast<long double>(value.as<std::uint64_t>());
    case Kind::real: return value.as<double>();
    default: return std::nullopt;
  }
}

Result<bool> equal_lists(const List& a, const List& b, Budget& budget) {
  if (a.size() != b.size()) return false;
  for (std::size_t i = 0; i < a.size(); ++i) {
    HANSA_TRY(const bool same, equal(a[i], b[i], budget));
    if (!same) return false;
  }
  return true;
}

Result<bool> equal_maps(const Map& a, const Map& b, Budget& budget) {
  if (a.sorted().size() != b.sorted().size()) return false;
  for (std::size_t i = 0; i < a.sorted().size(); ++i) {
    HANSA_TRY(const bool same_key, equal(a.sorted()[i].first, b.sorted()[i].first, budget));
    if (!same_key) return false;
    HANSA_TRY(const bool same_value, equal(a.sorted()[i].second, b.sorted()[i].second, budget));
    if (!same_value) return false;
  }
  return true;
}

}  // namespace

std::optional<std::partial_ordering> compare(const Value& a, const Value& b) {
  if (const auto x = exact_number(a), y = exact_number(b); x && y) return *x <=> *y;
  if (a.kind() != b.kind()) return std::nullopt;
  switch (a.kind()) {
    case Kind::boolean: return a.as<bool>() <=> b.as<bool>();
    case Kind::timestamp: return a.as<Timestamp>() <=> b.as<Timestamp>();
    case Kind::duration: return a.as<Duration>() <=> b.as<Duration>();
    case Kind::string:
    case Kind::bytes: return a.text() <=> b.text();
    default: return std::nullopt;
  }
}

Result<bool> equal(const Value& a, const Value& b, Budget& budget) {
  HANSA_RETURN_IF_ERROR(budget.spend(1));
  if (a.is(Kind::string) || a.is(Kind::bytes)) HANSA_RETURN_IF_ERROR(budget.spend_on_text(a.text().size()));
  if (const auto order = compare(a, b)) return *order == 0;
  if (a.kind() != b.kind()) return false;
  switch (a.kind()) {
    case Kind::type: return a.as<Kind>() == b.as<Kind>();
    case Kind::list: return equal_lists(a.elements(), b.elements(), budget);
    case Kind::map: return equal_maps(a.entries(), b.entries(), budget);
    case Kind::optional:
      if (a.content() == nullptr || b.content() == nullptr) return a.content() == b.content();
      return equal(*a.content(), *b.content(), budget);
    default: return true;  // Both are null.
  }
}

}  // namespace hansa::cel
