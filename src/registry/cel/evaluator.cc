#include <cmath>
#include <optional>

#include "base/strings.h"
#include "registry/cel/function.h"
#include "registry/cel/stages.h"

namespace hansa::cel {
namespace {

Error wrong_kind(std::string_view expected, const Value& value) {
  return failure("expected " + std::string(expected) + ", but found " + std::string(to_string(value.kind())));
}

// Combines the operands of &&, ||, all() or exists(). One deciding operand makes the errors of the others irrelevant,
// whatever their order (langdef.md, "Logical Operators").
class Junction {
 public:
  explicit Junction(bool deciding) : deciding_(deciding), outcome_(Value::boolean(!deciding)) {}

  // Returns true if the result is final.
  bool add(Result<bool> operand) {
    if (operand && *operand != deciding_) return false;
    const bool decided = operand || operand.error().code == ErrorCode::too_large;
    if (operand) {
      outcome_ = Value::boolean(deciding_);
    } else if (decided || outcome_) {
      outcome_ = Result<Value>(std::move(operand).error());
    }
    return decided;
  }
  Result<Value> result() && { return std::move(outcome_); }

 private:
  bool deciding_;
  Result<Value> outcome_;
};

// Returns null if the element is absent.
Result<const Value*> list_element(const List& list, const Value& key) {
  double index = 0;
  switch (key.kind()) {
    case Kind::integer: index = static_cast<double>(key.as<std::int64_t>()); break;
    case Kind::unsigned_integer: index = static_cast<double>(key.as<std::uint64_t>()); break;
    case Kind::real: index = key.as<double>(); break;
    default: return wrong_kind("a number as the index", key);
  }
  if (index != std::floor(index)) return failure("the index is not a whole number");
  return index >= 0 && index < static_cast<double>(list.size()) ? &list[static_cast<std::size_t>(index)] : nullptr;
}

bool accepts_all(const Function& function, const List& values) {
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (!function.accepts(i, values[i].kind())) return false;
  }
  return true;
}

class Evaluator {
 public:
  explicit Evaluator(const Bindings& bindings) : bindings_(bindings) {}

  Result<Value> value_of(const Node& node) {
    HANSA_RETURN_IF_ERROR(budget_.spend(1));
    switch (node.op) {
      case Op::constant: return node.value;
      case Op::variable: return variable(node);
      case Op::local: return locals_[node.slot];
      case Op::index:
      case Op::optional_index:
      case Op::has: return member(node);
      case Op::list: return list(node);
      case Op::map: return map(node);
      case Op::call:
      case Op::method: return call(node);
      case Op::logical_and:
      case Op::logical_or: return logical(node);
      case Op::conditional: {
        HANSA_TRY(const bool condition, as_bool(value_of(node.children[0])));
        return value_of(node.children[condition ? 1 : 2]);
      }
      case Op::optional_or:
      case Op::optional_or_value:
      case Op::optional_map:
      case Op::optional_flat_map: return optional_operation(node);
      case Op::all:
      case Op::exists: return quantifier(node);
      case Op::exists_one:
      case Op::filter:
      case Op::transform: return comprehension(node);
      default: return make_error(ErrorCode::internal, "the expression was not checked");
    }
  }

 private:
  static Result<Value> of_kind(Kind kind, Result<Value> value) {
    if (value && !value->is(kind)) return wrong_kind(to_string(kind), *value);
    return value;
  }

  static Result<bool> as_bool(Result<Value> operand) {
    HANSA_TRY(const Value value, of_kind(Kind::boolean, std::move(operand)));
    return value.as<bool>();
  }

  Result<void> pay_for_text(const Value& value) {
    return budget_.spend_on_text(value.is(Kind::string) || value.is(Kind::bytes) ? value.text().size() : 0);
  }

  Result<Value> with_local(const Value& local, const Node& node) {
    locals_.push_back(local);
    auto result = value_of(node);
    locals_.pop_back();
    return result;
  }

  Result<Value> variable(const Node& node) const {
    for (const auto& [name, value] : bindings_) {
      if (name == node.text) return value;
    }
    return failure("the variable " + node.text + " has no value");
  }

  Result<Value> member(const Node& node) {
    HANSA_TRY(const Value operand, value_of(node.children[0]));
    HANSA_TRY(const Value key, value_of(node.children[1]));
    HANSA_RETURN_IF_ERROR(pay_for_text(key));
    // Every selection from an optional is itself optional.
    const bool optional = node.op == Op::optional_index || operand.is(Kind::optional);
    const Value* container = operand.is(Kind::optional) ? operand.content() : &operand;
    const Value* found = nullptr;
    if (container != nullptr && container->is(Kind::map)) found = container->entries().find(key);
    if (container != nullptr && container->is(Kind::list)) {
      HANSA_TRY(found, list_element(container->elements(), key));
    }
    if (node.op == Op::has) return Value::boolean(found != nullptr);
    if (optional) return found != nullptr ? Value::some(*found) : Value::none();
    if (found != nullptr) return *found;
    if (operand.is(Kind::list)) return failure("the index is outside the list");
    const bool literal = node.children[1].op == Op::constant && key.is(Kind::string);
    return failure(literal ? "the key \"" + key.text() + "\" does not exist" : "the key does not exist");
  }

  // Returns nullopt for an optional entry that has no value.
  Result<std::optional<Value>> entry_value(const Node& entry) {
    if (entry.op != Op::optional_entry) {
      HANSA_TRY(Value value, value_of(entry.op == Op::entry ? entry.children.back() : entry));
      return std::optional(std::move(value));
    }
    HANSA_TRY(const Value value, of_kind(Kind::optional, value_of(entry.children.back())));
    return value.content() != nullptr ? std::optional(*value.content()) : std::nullopt;
  }

  Result<Value> list(const Node& node) {
    List elements;
    for (const Node& entry : node.children) {
      HANSA_TRY(auto value, entry_value(entry));
      if (value) elements.push_back(std::move(*value));
    }
    return Value::list(std::move(elements));
  }

  Result<Value> map(const Node& node) {
    std::vector<Map::Entry> entries;
    for (const Node& entry : node.children) {
      HANSA_TRY(Value key, value_of(entry.children[0]));
      HANSA_RETURN_IF_ERROR(pay_for_text(key));
      HANSA_TRY(auto value, entry_value(entry));
      if (value) entries.emplace_back(std::move(key), std::move(*value));
    }
    HANSA_TRY(Map result, Map::make(std::move(entries)));
    return Value::map(std::move(result));
  }

  Result<Value> call(const Node& node) {
    List values;
    values.reserve(node.children.size());
    for (const Node& child : node.children) {
      HANSA_TRY(values.emplace_back(), value_of(child));
      HANSA_RETURN_IF_ERROR(pay_for_text(values.back()));
    }
    for (const Function* function : node.overloads) {
      if (!accepts_all(*function, values)) continue;
      HANSA_TRY(Value result, function->run({values, node, budget_}));
      HANSA_RETURN_IF_ERROR(pay_for_text(result));
      return result;
    }
    std::string kinds;
    for (const Value& value : values) strings::append_item(kinds, ", ", to_string(value.kind()));
    return failure("\"" + node.text + "\" does not accept (" + kinds + ")");
  }

  Result<Value> logical(const Node& node) {
    Junction junction(node.op == Op::logical_or);
    for (const Node& operand : node.children) {
      if (junction.add(as_bool(value_of(operand)))) break;
    }
    return std::move(junction).result();
  }

  Result<Value> optional_operation(const Node& node) {
    HANSA_TRY(Value operand, of_kind(Kind::optional, value_of(node.children[0])));
    const Value* content = operand.content();
    const Node& other = node.children[1];
    if (node.op == Op::optional_or) return content != nullptr ? operand : of_kind(Kind::optional, value_of(other));
    if (node.op == Op::optional_or_value) return content != nullptr ? *content : value_of(other);
    if (content == nullptr) return operand;
    if (node.op == Op::optional_flat_map) return of_kind(Kind::optional, with_local(*content, other));
    HANSA_TRY(Value mapped, with_local(*content, other));
    return Value::some(std::move(mapped));
  }

  // Returns the list over which a macro iterates. For a map, this is the list of its keys.
  Result<Value> range_of(const Node& macro) {
    HANSA_TRY(Value range, value_of(macro.children[0]));
    if (range.is(Kind::list)) return range;
    if (!range.is(Kind::map)) return wrong_kind("a list or map before " + macro.text + "()", range);
    HANSA_RETURN_IF_ERROR(budget_.spend(range.entries().sorted().size()));
    List keys;
    for (const auto& entry : range.entries().sorted()) keys.push_back(entry.first);
    return Value::list(std::move(keys));
  }

  Result<Value> quantifier(const Node& node) {
    HANSA_TRY(const Value range, range_of(node));
    Junction junction(node.op == Op::exists);
    for (const Value& element : range.elements()) {
      if (junction.add(as_bool(with_local(element, node.children[1])))) break;
    }
    return std::move(junction).result();
  }

  Result<Value> comprehension(const Node& node) {
    HANSA_TRY(const Value range, range_of(node));
    const bool transforms = node.op == Op::transform;
    List selected;
    for (const Value& element : range.elements()) {
      if (!transforms || node.children.size() == 3) {
        HANSA_TRY(const bool wanted, as_bool(with_local(element, node.children[1])));
        if (!wanted) continue;
      }
      HANSA_TRY(selected.emplace_back(), transforms ? with_local(element, node.children.back()) : element);
    }
    return node.op == Op::exists_one ? Value::boolean(selected.size() == 1) : Value::list(std::move(selected));
  }

  const Bindings& bindings_;
  List locals_;  // By Node::slot.
  Budget budget_;
};

}  // namespace

Result<Value> evaluate_tree(const Node& root, const Bindings& bindings) {
  return Evaluator(bindings).value_of(root);
}

}  // namespace hansa::cel
