#include "extensions/search/graphql/literal.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace hansa::graphql {
namespace {

// Removes "\uXXXX" from the start of `text` and returns its number.
std::uint32_t take_code_unit(std::string_view& text) {
  std::uint32_t unit = 0;
  std::from_chars(text.data() + 2, text.data() + 6, unit, 16);
  text.remove_prefix(6);
  return unit;
}

void append_utf8(std::string& text, std::uint32_t point) {
  const int following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  constexpr std::uint32_t lead[] = {0x00, 0xC0, 0xE0, 0xF0};
  text += static_cast<char>(lead[following] | (point >> (6 * following)));
  for (int i = following - 1; i >= 0; --i) text += static_cast<char>(0x80U | ((point >> (6 * i)) & 0x3FU));
}

// The grammar has checked the escape sequences, and that surrogates come in pairs.
std::string unescape(std::string_view text) {
  constexpr std::string_view letters = "\"\\/bfnrt";
  constexpr std::string_view characters = "\"\\/\b\f\n\r\t";
  std::string result;
  for (std::size_t plain = text.find('\\'); plain != std::string_view::npos; plain = text.find('\\')) {
    result += text.substr(0, plain);
    text.remove_prefix(plain);
    if (text[1] == 'u') {
      std::uint32_t point = take_code_unit(text);
      if (point >= 0xD800 && point < 0xDC00)
        point = 0x10000 + ((point - 0xD800) << 10U) + take_code_unit(text) - 0xDC00;
      append_utf8(result, point);
    } else {
      result += characters[letters.find(text[1])];
      text.remove_prefix(2);
    }
  }
  return result += text;
}

std::vector<std::string_view> split_lines(std::string_view text) {
  std::vector<std::string_view> lines;
  for (std::size_t end = text.find_first_of("\r\n"); end != std::string_view::npos; end = text.find_first_of("\r\n")) {
    lines.push_back(text.substr(0, end));
    text.remove_prefix(end + (text.substr(end, 2) == "\r\n" ? 2 : 1));
  }
  lines.push_back(text);
  return lines;
}

// Implements BlockStringValue() of section 2.9.4.
std::string block_string_value(std::string_view text) {
  const std::vector<std::string_view> lines = split_lines(text);
  std::size_t indent = std::string_view::npos;
  std::size_t first = lines.size();
  std::size_t end = 0;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const std::size_t blanks = lines[i].find_first_not_of(" \t");
    if (blanks == std::string_view::npos) continue;
    if (i > 0) indent = std::min(indent, blanks);
    first = std::min(first, i);
    end = i + 1;
  }
  std::string result;
  for (std::size_t i = first; i < end; ++i) {
    if (i > first) result += '\n';
    for (std::size_t at = i == 0 ? 0 : indent; at < lines[i].size(); ++at) {
      if (!lines[i].substr(at).starts_with(R"(\""")")) result += lines[i][at];
    }
  }
  return result;
}

Value::Kind kind_of_word(std::string_view word) {
  if (word == "null") return Value::Kind::null;
  return word == "true" || word == "false" ? Value::Kind::boolean : Value::Kind::enumeration;
}

}  // namespace

Value read_value(const SyntaxNode& node) {
  using Syntax = SyntaxNode::Kind;
  const auto scalar = [&](Value::Kind kind, std::string text) {
    return Value{.kind = kind, .text = std::move(text), .offset = node.offset};
  };
  switch (node.kind) {
    case Syntax::variable: return scalar(Value::Kind::variable, read_name(node));
    case Syntax::integer: return scalar(Value::Kind::integer, std::string(node.text));
    case Syntax::floating: return scalar(Value::Kind::floating, std::string(node.text));
    case Syntax::word: return scalar(kind_of_word(node.text), std::string(node.text));
    case Syntax::string: return scalar(Value::Kind::string, unescape(node.text.substr(1, node.text.size() - 2)));
    case Syntax::block_string:
      return scalar(Value::Kind::string, block_string_value(node.text.substr(3, node.text.size() - 6)));
    case Syntax::object: return read_members(node);
    default: break;
  }
  Value list{.kind = Value::Kind::list, .offset = node.offset};
  for (const SyntaxNode& item : node.children) list.items.push_back(read_value(item));
  return list;
}

Value read_members(const SyntaxNode& node) {
  Value object{.kind = Value::Kind::object, .offset = node.offset};
  for (const SyntaxNode& member : node.children) {
    if (member.kind != SyntaxNode::Kind::member) continue;
    object.items.push_back(read_value(member.children.back()));
    object.items.back().name = read_name(member);
  }
  return object;
}

TypeReference read_type(const SyntaxNode& node) {
  TypeReference type;
  for (const SyntaxNode* level = &node; level != nullptr; level = level->child(SyntaxNode::Kind::type)) {
    if (level->child(SyntaxNode::Kind::non_null) != nullptr) type.wrappers += '!';
    type.name = read_name(*level);
    if (type.name.empty()) type.wrappers += '[';
  }
  return type;
}

std::string read_name(const SyntaxNode& node) {
  const SyntaxNode* name = node.child(SyntaxNode::Kind::name);
  return name != nullptr ? std::string(name->text) : std::string();
}

}  // namespace hansa::graphql
