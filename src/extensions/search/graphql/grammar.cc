#include "extensions/search/graphql/grammar.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <limits>
#include <string>
#include <tao/pegtl/ascii.hpp>
#include <tao/pegtl/memory_input.hpp>
#include <tao/pegtl/normal.hpp>
#include <tao/pegtl/nothing.hpp>
#include <tao/pegtl/rules.hpp>
#include <utility>

#include "base/bytes.h"
#include "extensions/search/graphql/limits.h"

namespace hansa::graphql {
namespace grammar {

namespace peg = tao::pegtl;
using Kind = SyntaxNode::Kind;
using Input = peg::memory_input<peg::tracking_mode::lazy, peg::eol::lf, const char*>;

// Builds the tree while the rules match, and enforces the limits on tokens and nesting.
class TreeBuilder {
 public:
  TreeBuilder(std::string_view text, std::size_t token_limit) : text_(text), token_limit_(token_limit), open_(1) {}

  bool open(Kind kind, const char* start) {
    if (open_.size() > max_nesting) too_deep_ = true;
    if (too_deep_) return false;
    open_.push_back({.kind = kind, .offset = offset_of(start)});
    return true;
  }

  void close(bool matched) {
    SyntaxNode node = std::move(open_.back());
    open_.pop_back();
    if (!matched) return;
    node.text = text_.substr(node.offset, token_end_ - node.offset);
    if (node.kind == Kind::name && node.text.size() > max_name_bytes) long_name_ = node.offset;
    open_.back().children.push_back(std::move(node));
  }

  bool count_token(const char* end) {
    token_end_ = offset_of(end);
    return ++tokens_ <= token_limit_;
  }

  void reach(const char* position) { furthest_ = std::max(furthest_, offset_of(position)); }

  std::optional<SyntaxNode> finish(bool matched, ErrorList& errors) {
    if (too_deep_) {
      errors.add(fmt::format("the document is nested more than {} levels deep", max_nesting), furthest_,
                 limit_exceeded);
    } else if (tokens_ > token_limit_) {
      errors.add(fmt::format("the document has more than {} tokens; divide it", token_limit_), furthest_,
                 limit_exceeded);
    } else if (!matched) {
      errors.add("syntax error: " + unexpected_token(), furthest_, parse_failed);
    } else if (long_name_) {
      errors.add(fmt::format("a name has more than {} bytes", max_name_bytes), long_name_, limit_exceeded);
    } else {
      return std::move(open_.front());
    }
    return std::nullopt;
  }

 private:
  Offset offset_of(const char* position) const { return static_cast<Offset>(position - text_.data()); }

  // One token decides between all alternatives of the grammar, so the first token that no rule took is the wrong one.
  std::string unexpected_token() const {
    constexpr std::string_view separators = " \t\r\n,!$():=@[]{|}\"#";
    const std::string_view rest = text_.substr(furthest_);
    if (rest.empty()) return "unexpected end of the document";
    if (rest.front() == '"') return "a string is misplaced, is not closed or has an invalid escape sequence";
    return "unexpected " + in_quotes(rest.substr(0, std::max<std::size_t>(1, rest.find_first_of(separators))));
  }

  const std::string_view text_;
  const std::size_t token_limit_;
  std::vector<SyntaxNode> open_;  // The root, and the nodes whose rules are being matched.
  std::size_t tokens_ = 0;
  Offset token_end_ = 0;
  Offset furthest_ = 0;
  bool too_deep_ = false;
  std::optional<Offset> long_name_;
};

// Fixes the modes of a rule, so that the compiler instantiates it only once.
template <class Rule>
bool matches(Input& input, TreeBuilder& builder) {
  return peg::normal<Rule>::template match<peg::apply_mode::nothing, peg::rewind_mode::required, peg::nothing,
                                           peg::normal>(input, builder);
}

struct Comment : peg::seq<peg::one<'#'>, peg::star<peg::not_one<'\r', '\n'>>> {};
struct ByteOrderMark : peg::string<'\xEF', '\xBB', '\xBF'> {};
struct Ignored : peg::star<peg::sor<peg::one<' ', '\t', '\r', '\n', ','>, Comment, ByteOrderMark>> {};

void skip_ignored(Input& input, TreeBuilder& builder) {
  matches<Ignored>(input, builder);
  builder.reach(input.current());
}

// Matches one token and what is ignored after it.
template <class Rule>
struct Token {
  template <peg::apply_mode, peg::rewind_mode, template <class...> class, template <class...> class>
  static bool match(Input& input, TreeBuilder& builder) {
    if (!matches<Rule>(input, builder) || !builder.count_token(input.current())) return false;
    skip_ignored(input, builder);
    return true;
  }
};

// Matches a sequence and records it in the tree. Every recursion of the grammar passes through a Node.
template <Kind kind, class... Rules>
struct Node {
  template <peg::apply_mode, peg::rewind_mode, template <class...> class, template <class...> class>
  static bool match(Input& input, TreeBuilder& builder) {
    if (!builder.open(kind, input.current())) return false;
    const bool matched = matches<peg::seq<Rules...>>(input, builder);
    builder.close(matched);
    return matched;
  }
};

template <char character>
using Mark = Token<peg::one<character>>;
template <char open, class Rule, char close>
using OneOrMore = peg::seq<Mark<open>, peg::plus<Rule>, Mark<close>>;

struct On : peg::keyword<'o', 'n'> {};
struct Name : Node<Kind::name, Token<peg::identifier>> {};

// Numbers and strings (sections 2.9.1 to 2.9.4).
struct Digits : peg::plus<peg::digit> {};
struct IntegerPart : peg::seq<peg::opt<peg::one<'-'>>, peg::sor<peg::one<'0'>, Digits>> {};
struct Fraction : peg::seq<peg::one<'.'>, Digits> {};
struct Exponent : peg::seq<peg::one<'e', 'E'>, peg::opt<peg::one<'+', '-'>>, Digits> {};
struct EndOfNumber : peg::not_at<peg::sor<peg::identifier_other, peg::one<'.'>>> {};
struct IntegerText : peg::seq<IntegerPart, EndOfNumber> {};
struct FloatText : peg::seq<IntegerPart, peg::sor<peg::seq<Fraction, peg::opt<Exponent>>, Exponent>, EndOfNumber> {};
struct HighSurrogate : peg::seq<peg::one<'d', 'D'>, peg::one<'8', '9', 'a', 'b', 'A', 'B'>, peg::xdigit, peg::xdigit> {
};
struct LowSurrogate : peg::seq<peg::one<'d', 'D'>, peg::ranges<'c', 'f', 'C', 'F'>, peg::xdigit, peg::xdigit> {};
struct CodePoint : peg::sor<peg::seq<HighSurrogate, peg::string<'\\', 'u'>, LowSurrogate>,
                            peg::seq<peg::not_at<peg::sor<HighSurrogate, LowSurrogate>>, peg::rep<4, peg::xdigit>>> {};
struct Escape
    : peg::seq<peg::one<'\\'>,
               peg::sor<peg::one<'"', '\\', '/', 'b', 'f', 'n', 'r', 't'>, peg::seq<peg::one<'u'>, CodePoint>>> {};
struct ThreeQuotes : peg::three<'"'> {};
struct StringText : peg::seq<peg::not_at<ThreeQuotes>, peg::one<'"'>,
                             peg::star<peg::sor<peg::not_one<'"', '\\', '\r', '\n'>, Escape>>, peg::one<'"'>> {};
struct BlockStringText
    : peg::seq<ThreeQuotes, peg::until<ThreeQuotes, peg::sor<peg::seq<peg::one<'\\'>, ThreeQuotes>, peg::any>>> {};
struct AnyString : peg::sor<Node<Kind::string, Token<StringText>>, Node<Kind::block_string, Token<BlockStringText>>> {};

// Values and types (sections 2.9 to 2.11).
struct AnyValue;
struct Variable : Node<Kind::variable, Mark<'$'>, Name> {};
struct Member : Node<Kind::member, Name, Mark<':'>, AnyValue> {};
struct AnyValue
    : peg::sor<AnyString, Variable, Node<Kind::word, Token<peg::identifier>>, Node<Kind::integer, Token<IntegerText>>,
               Node<Kind::floating, Token<FloatText>>, Node<Kind::list, Mark<'['>, peg::star<AnyValue>, Mark<']'>>,
               Node<Kind::object, Mark<'{'>, peg::star<Member>, Mark<'}'>>> {};
struct AnyType : Node<Kind::type, peg::sor<Name, peg::seq<Mark<'['>, AnyType, Mark<']'>>>,
                      peg::opt<Node<Kind::non_null, Mark<'!'>>>> {};
struct TypeAndDefault : peg::seq<Mark<':'>, AnyType, peg::opt<Mark<'='>, Node<Kind::default_value, AnyValue>>> {};

// Operations and fragments (sections 2.3 to 2.8, and 2.12).
struct SelectionSet;
struct Arguments : peg::opt<OneOrMore<'(', Member, ')'>> {};
struct Directives : peg::star<Node<Kind::directive, Mark<'@'>, Name, Arguments>> {};
struct TypeCondition : Node<Kind::type_condition, Token<On>, Name> {};
struct AnyField : Node<Kind::field, Name, peg::opt<Mark<':'>, Name>, Arguments, Directives, peg::opt<SelectionSet>> {};
struct FragmentName : peg::seq<peg::not_at<On>, Name> {};
struct AnyFragment
    : Node<Kind::fragment, Token<peg::three<'.'>>,
           peg::sor<peg::seq<FragmentName, Directives>, peg::seq<peg::opt<TypeCondition>, Directives, SelectionSet>>> {
};
struct SelectionSet : OneOrMore<'{', peg::sor<AnyField, AnyFragment>, '}'> {};
struct OperationKeyword : peg::sor<peg::keyword<'q', 'u', 'e', 'r', 'y'>,  //
                                   peg::keyword<'m', 'u', 't', 'a', 't', 'i', 'o', 'n'>,
                                   peg::keyword<'s', 'u', 'b', 's', 'c', 'r', 'i', 'p', 't', 'i', 'o', 'n'>> {};
struct Variables : OneOrMore<'(', Node<Kind::variable_definition, Variable, TypeAndDefault, Directives>, ')'> {};
struct OperationHead
    : peg::seq<Node<Kind::keyword, Token<OperationKeyword>>, peg::opt<Name>, peg::opt<Variables>, Directives> {};
struct NamedFragment : Node<Kind::fragment_definition, Token<peg::keyword<'f', 'r', 'a', 'g', 'm', 'e', 'n', 't'>>,
                            FragmentName, TypeCondition, Directives, SelectionSet> {};
struct ExecutableDocument
    : peg::seq<peg::plus<peg::sor<Node<Kind::operation, peg::opt<OperationHead>, SelectionSet>, NamedFragment>>,
               peg::eof> {};

// The part of the schema language (section 3) that extensions/search/graphql/schema.h describes. Schemas are not a
// client's input, so one rule serves all kinds of types and another all kinds of members.
struct Description : peg::opt<Node<Kind::description, AnyString>> {};
struct Definition;
struct Parameters : peg::opt<OneOrMore<'(', Definition, ')'>> {};
struct Definition : Node<Kind::field_definition, Description, Name, Parameters, peg::opt<TypeAndDefault>> {};
struct NamedType : Node<Kind::type_definition, Description, Node<Kind::keyword, Token<peg::identifier>>, Name,
                        peg::opt<OneOrMore<'{', Definition, '}'>>> {};
struct NamedDirective
    : Node<Kind::directive_definition, Description, Token<peg::identifier>, Mark<'@'>, Name, Parameters, Token<On>,
           peg::list<Node<Kind::directive_location, Token<peg::identifier>>, Mark<'|'>>> {};
struct SchemaDocument : peg::seq<peg::plus<peg::sor<NamedType, NamedDirective>>, peg::eof> {};

template <class Rule>
std::optional<SyntaxNode> parse(std::string_view text, std::size_t token_limit, ErrorList& errors) {
  TreeBuilder builder(text, token_limit);
  Input input(text.data(), text.data() + text.size(), "");
  skip_ignored(input, builder);
  const bool matched = matches<Rule>(input, builder);
  return builder.finish(matched, errors);
}

}  // namespace grammar

const SyntaxNode* SyntaxNode::child(Kind wanted) const {
  const auto found = std::ranges::find(children, wanted, &SyntaxNode::kind);
  return found == children.end() ? nullptr : &*found;
}

std::optional<SyntaxNode> parse_executable_syntax(std::string_view text, ErrorList& errors) {
  if (text.size() > max_request_bytes) {
    errors.add(fmt::format("the document has more than {} bytes", max_request_bytes), std::nullopt, limit_exceeded);
    return std::nullopt;
  }
  if (!is_utf8(text)) {
    errors.add("the document is not valid UTF-8", std::nullopt, parse_failed);
    return std::nullopt;
  }
  return grammar::parse<grammar::ExecutableDocument>(text, max_tokens, errors);
}

std::optional<SyntaxNode> parse_schema_syntax(std::string_view text, ErrorList& errors) {
  return grammar::parse<grammar::SchemaDocument>(text, std::numeric_limits<std::size_t>::max(), errors);
}

}  // namespace hansa::graphql
