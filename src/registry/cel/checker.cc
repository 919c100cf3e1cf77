#include <algorithm>
#include <optional>
#include <string_view>

#include "base/strings.h"
#include "registry/cel/function.h"
#include "registry/cel/stages.h"
#include "registry/cel/value.h"

namespace hansa::cel {
namespace {

// Converts the text of literals, as the grammar delimits it, to values (langdef.md, "String and Bytes Values").

bool remove_letter(std::string_view& text, std::string_view letters) {
  if (text.empty() || !letters.contains(text.front())) return false;
  text.remove_prefix(1);
  return true;
}

void append_code_point(std::string& out, std::uint32_t code) {
  const unsigned tail = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  const unsigned lead = tail == 0 ? 0 : 0xFF80U >> tail;
  out += static_cast<char>(lead | code >> (6 * tail));
  for (unsigned i = tail; i-- > 0;) out += static_cast<char>(0x80U | (code >> (6 * i) & 0x3FU));
}

// Moves one escape sequence, which starts after its backslash, from `text` to `out`. Returns false if it is invalid.
bool decode_escape(std::string_view& text, bool bytes, std::string& out) {
  constexpr std::string_view names = "abfnrtv\\?\"'`";
  constexpr std::string_view meanings = "\a\b\f\n\r\t\v\\?\"'`";
  const char letter = text.front();
  if (remove_letter(text, names)) {
    out += meanings[names.find(letter)];
    return true;
  }
  const bool unicode = letter == 'u' || letter == 'U';
  const bool hexadecimal = remove_letter(text, "xXuU");
  const std::size_t digits = letter == 'U' ? 8 : letter == 'u' ? 4 : hexadecimal ? 2 : 3;
  const auto code = strings::parse_number<std::uint32_t>(text.substr(0, digits), hexadecimal ? 16 : 8);
  if (!code || text.size() < digits || (bytes && unicode)) return false;
  if (*code > (unicode ? 0x10FFFFU : 0xFFU) || (*code >= 0xD800 && *code <= 0xDFFF)) return false;
  text.remove_prefix(digits);
  if (bytes) {
    out += static_cast<char>(*code);
  } else {
    append_code_point(out, *code);
  }
  return true;
}

// Both fail with ErrorCode::invalid and a message without a position.
Result<Value> number_literal(std::string_view text) {
  std::string digits(text);
  const std::size_t start = text.starts_with('-') ? 1 : 0;
  const bool hexadecimal = text.substr(start).starts_with("0x");
  if (hexadecimal) digits.erase(start, 2);
  const int base = hexadecimal ? 16 : 10;
  if (digits.ends_with('u') || digits.ends_with('U')) {
    digits.pop_back();
    if (const auto number = strings::parse_number<std::uint64_t>(digits, base)) return Value::unsigned_integer(*number);
  } else if (!hexadecimal && digits.find_first_of(".eE") != std::string::npos) {
    if (const auto number = strings::parse_number<double>(digits)) return Value::real(*number);
  } else if (const auto number = strings::parse_number<std::int64_t>(digits, base)) {
    return Value::integer(*number);
  }
  return make_error(ErrorCode::invalid, "the number is malformed or out of range");
}

Result<Value> quoted_literal(std::string_view text) {
  const bool bytes = remove_letter(text, "bB");
  const bool raw = remove_letter(text, "rR");
  const std::size_t quotes = text.starts_with("'''") || text.starts_with(R"(""")") ? 3 : 1;
  text = text.substr(quotes, text.size() - 2 * quotes);
  std::string out;
  while (!text.empty()) {
    const char next = text.front();
    text.remove_prefix(1);
    if (raw || next != '\\') {
      out += next;
    } else if (text.empty() || !decode_escape(text, bytes, out)) {
      return make_error(ErrorCode::invalid, R"(the string has an invalid escape sequence; write \\ for a backslash)");
    }
  }
  return bytes ? Value::bytes(std::move(out)) : Value::string(std::move(out));
}

struct Macro {
  std::string_view name;
  std::size_t arguments;  // Including the receiver and the variable.
  Op op;
};

constexpr Macro macros[] = {
    {"all", 3, Op::all},
    {"exists", 3, Op::exists},
    {"exists_one", 3, Op::exists_one},
    {"filter", 3, Op::filter},
    {"map", 3, Op::transform},
    {"map", 4, Op::transform},
    {"optMap", 3, Op::optional_map},
    {"optFlatMap", 3, Op::optional_flat_map},
};

std::optional<Value> predefined_value(std::string_view name) {
  if (name == "true" || name == "false") return Value::boolean(name == "true");
  if (name == "null") return Value();
  for (const Kind kind : {Kind::null, Kind::boolean, Kind::integer, Kind::unsigned_integer, Kind::real, Kind::type,
                          Kind::string, Kind::bytes, Kind::list, Kind::map, Kind::optional}) {
    if (name == to_string(kind)) return Value::type(kind);
  }
  return std::nullopt;
}

std::vector<const Function*> functions_whose_name(const auto& matches) {
  std::vector<const Function*> found;
  for (const auto table :
       {operator_functions(), conversion_functions(), collection_functions(), string_functions(), time_functions()}) {
    for (const Function& function : table) {
      if (matches(function.name)) found.push_back(&function);
    }
  }
  return found;
}

std::vector<const Function*> functions_named(std::string_view name) {
  return functions_whose_name([name](std::string_view known) { return known == name; });
}

// Suggests a function whose name differs only in case.
std::string unsupported_function(const std::string& name) {
  const auto similar =
      functions_whose_name([&](std::string_view known) { return strings::equal_ignoring_case(known, name); });
  const std::string text = "the function " + name + "() is not supported";
  return similar.empty() ? text : text + "; use " + std::string(similar.front()->name) + "()";
}

bool may_accept(const Function& function, const std::vector<Node>& arguments) {
  if (function.parameters.size() != arguments.size()) return false;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    if (arguments[i].op == Op::constant && !function.accepts(i, arguments[i].value.kind())) return false;
  }
  return true;
}

// Returns the declared path that a checked node reads, with a dot after each name, or nullopt for any other node.
std::optional<std::string> path_of(const Node& node) {
  if (node.op == Op::variable) return node.text + ".";
  if (node.op != Op::index && node.op != Op::optional_index) return std::nullopt;
  const Node& key = node.children[1];
  const auto parent = path_of(node.children[0]);
  if (!parent || key.op != Op::constant || !key.value.is(Kind::string)) return std::nullopt;
  return *parent + key.value.text() + ".";
}

// Returns the names that are declared directly below `prefix`, which is empty or ends with a dot.
std::vector<std::string> names_below(const Declarations& declarations, std::string_view prefix) {
  std::vector<std::string> names;
  for (const std::string& path : declarations) {
    if (!path.starts_with(prefix)) continue;
    std::string name = path.substr(prefix.size(), path.find('.', prefix.size()) - prefix.size());
    if (std::ranges::find(names, name) == names.end()) names.push_back(std::move(name));
  }
  return names;
}

class Checker {
 public:
  Checker(std::string_view source, const Declarations& declarations) : source_(source), declarations_(declarations) {}

  Result<void> visit(Node& node) {
    switch (node.op) {
      case Op::number: return make_constant(node, number_literal(node.text));
      case Op::quoted: return make_constant(node, quoted_literal(node.text));
      case Op::name: return visit_name(node);
      case Op::group: node = Node(std::move(node.children[0])); return visit(node);
      case Op::select:
      case Op::optional_select: return visit_select(node);
      case Op::index:
      case Op::optional_index: return visit_index(node);
      case Op::call: return node.text == "has" ? visit_has(node) : visit_call(node, node.text);
      case Op::method: return visit_method(node);
      default: return visit_children(node);
    }
  }

 private:
  Error problem(const Node& node, std::string_view text) const { return error_at(source_, node.offset, text); }

  Result<void> visit_children(Node& node, std::size_t first = 0) {
    for (std::size_t i = first; i < node.children.size(); ++i) HANSA_RETURN_IF_ERROR(visit(node.children[i]));
    return {};
  }

  Result<void> make_constant(Node& node, Result<Value> value) const {
    if (!value) return problem(node, value.error().message);
    node.op = Op::constant;
    node.value = std::move(*value);
    return {};
  }

  Result<void> require_declared(const Node& node, const std::string& name, std::string_view prefix) const {
    const auto names = names_below(declarations_, prefix);
    if (std::ranges::find(names, name) != names.end()) return {};
    if (names.empty() && !prefix.empty()) return {};  // The content of the parent is not declared.
    std::string text = "\"" + std::string(prefix) + name + "\" does not exist";
    for (const auto& known : names) text += (known == names.front() ? "; use " : ", ") + std::string(prefix) + known;
    return problem(node, text);
  }

  Result<void> visit_name(Node& node) const {
    for (std::size_t slot = locals_.size(); slot-- > 0;) {
      if (locals_[slot] != node.text) continue;
      node.op = Op::local;
      node.slot = slot;
      return {};
    }
    if (auto value = predefined_value(node.text)) return make_constant(node, std::move(*value));
    node.op = Op::variable;
    return require_declared(node, node.text, "");
  }

  Result<void> visit_select(Node& node) {
    std::erase(node.text, '`');
    node.op = node.op == Op::select ? Op::index : Op::optional_index;
    node.children.push_back({.op = Op::constant, .offset = node.offset, .value = Value::string(node.text)});
    return visit_index(node);
  }

  Result<void> visit_index(Node& node) {
    HANSA_RETURN_IF_ERROR(visit_children(node));
    const Node& key = node.children[1];
    const auto parent = path_of(node.children[0]);
    if (!parent || key.op != Op::constant || !key.value.is(Kind::string)) return {};
    return require_declared(key, key.value.text(), *parent);
  }

  Result<void> visit_has(Node& node) {
    if (node.children.size() != 1 || node.children[0].op != Op::select) {
      return problem(node, "has() needs one field selection, as in has(claims.email); for other keys, use \"in\"");
    }
    node = Node(std::move(node.children[0]));
    HANSA_RETURN_IF_ERROR(visit_select(node));
    node.op = Op::has;
    return {};
  }

  Result<void> visit_method(Node& node) {
    for (const Macro& macro : macros) {
      if (macro.name == node.text && macro.arguments == node.children.size()) return visit_macro(node, macro.op);
    }
    if ((node.text == "or" || node.text == "orValue") && node.children.size() == 2) {
      node.op = node.text == "or" ? Op::optional_or : Op::optional_or_value;
      return visit_children(node);
    }
    // The grammar cannot tell a function in a namespace, such as sets.contains(), from a method.
    const std::string qualified = node.children[0].text + "." + node.text;
    if (node.children[0].op != Op::name || functions_named(qualified).empty()) return visit_call(node, "." + node.text);
    node.children.erase(node.children.begin());
    node.text = qualified;
    return visit_call(node, qualified);
  }

  Result<void> visit_macro(Node& node, Op op) {
    const Node& variable = node.children[1];
    if (variable.op != Op::name || variable.text == "true" || variable.text == "false" || variable.text == "null") {
      return problem(variable, "the first argument of " + node.text + "() must be the name of a variable");
    }
    HANSA_RETURN_IF_ERROR(visit(node.children[0]));
    locals_.push_back(variable.text);
    node.children.erase(node.children.begin() + 1);
    node.op = op;
    HANSA_RETURN_IF_ERROR(visit_children(node, 1));
    locals_.pop_back();
    return {};
  }

  Result<void> visit_call(Node& node, const std::string& name) {
    node.overloads = functions_named(name);
    if (node.overloads.empty()) return problem(node, unsupported_function(name));
    HANSA_RETURN_IF_ERROR(visit_children(node));
    std::erase_if(node.overloads, [&node](const Function* function) { return !may_accept(*function, node.children); });
    if (node.overloads.empty()) return problem(node, "\"" + node.text + "\" does not accept these arguments");
    if (const auto prepare = node.overloads[0]->prepare) {
      if (const auto prepared = prepare(node); !prepared) return problem(node, prepared.error().message);
    }
    return {};
  }

  std::string_view source_;
  const Declarations& declarations_;
  std::vector<std::string> locals_;  // The variables of the enclosing macros, from the outside in.
};

}  // namespace

Result<void> check(Node& root, std::string_view source, const Declarations& declarations) {
  return Checker(source, declarations).visit(root);
}

bool reads_path(const Node& node, std::string_view path) {
  if (const auto read = path_of(node)) return read->starts_with(path) || path.starts_with(*read);
  return std::ranges::any_of(node.children, [path](const Node& child) { return reads_path(child, path); });
}

}  // namespace hansa::cel
