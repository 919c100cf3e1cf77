#include <fmt/core.h>

#include <algorithm>
#include <tao/pegtl/ascii.hpp>
#include <tao/pegtl/memory_input.hpp>
#include <tao/pegtl/parse.hpp>
#include <tao/pegtl/rules.hpp>

#include "registry/cel/expression.h"
#include "registry/cel/stages.h"

namespace hansa::cel {
namespace {

// Unwinds the parser. It never leaves this file.
struct SyntaxError {
  const char* position;
  std::string problem;
};

// Builds the tree from the start and the end of each node.
class TreeBuilder {
 public:
  explicit TreeBuilder(std::string_view source) : source_(source) {}

  // Starts a node. Its first children are the last `adopted` finished nodes, such as the left operand of an operator.
  void open(Op op, std::string_view text, std::size_t adopted) {
    // Every recursion of the grammar starts a node, so this also limits the parser's stack.
    if (open_.size() == max_depth) throw too_deep(text.data());
    const auto offset = static_cast<std::size_t>(text.data() - source_.data());
    open_.push_back({{.op = op, .offset = offset, .text = std::string(text)}, finished_.size() - adopted});
  }

  void close() {
    auto [node, first_child] = std::move(open_.back());
    open_.pop_back();
    for (std::size_t i = first_child; i < finished_.size(); ++i) {
      node.height = std::max(node.height, finished_[i].height + 1);
      node.children.push_back(std::move(finished_[i]));
    }
    if (node.height > max_depth) throw too_deep(source_.data() + node.offset);
    finished_.resize(first_child);
    finished_.push_back(std::move(node));
  }

  Node root() { return std::move(finished_.front()); }

 private:
  static SyntaxError too_deep(const char* position) {
    return {position, fmt::format("the expression is nested more than {} levels deep", max_depth)};
  }

  std::string_view source_;
  std::vector<std::pair<Node, std::size_t>> open_;  // With the index of the first child in finished_.
  std::vector<Node> finished_;
};

// Once a rule has passed an Open, it either succeeds or throws. The parser therefore never undoes an action, and its
// time is linear in the length of the source.
namespace grammar {

namespace p = tao::pegtl;

template <class Rule, Op op, std::size_t adopted>
struct Start : Rule {};
struct Close : p::success {};
template <char c>
struct MissingCharacter : p::success {};
struct MissingOperand : p::success {};
struct MissingField : p::success {};
struct MissingQuote : p::success {};
struct MissingEnd : p::success {};
struct Assignment : p::one<'='> {};

struct Blank : p::star<p::sor<p::one<' ', '\t', '\r', '\n', '\f'>, p::seq<p::two<'/'>, p::star<p::not_one<'\n'>>>>> {};
template <class Rule, Op op, std::size_t adopted = 0>
using Open = p::seq<Start<Rule, op, adopted>, Blank>;
template <char... c>
struct Token : p::seq<p::string<c...>, Blank> {};
template <char c>
struct Require : p::sor<Token<c>, MissingCharacter<c>> {};

// check() validates the content of literals, where it can give better messages.
struct Exponent : p::seq<p::one<'e', 'E'>, p::one<'+', '-'>, p::digit> {};
struct NumberStart : p::seq<p::opt<p::one<'.'>>, p::digit> {};
struct Hexadecimal : p::seq<p::one<'0'>, p::one<'x', 'X'>, p::star<p::alnum>> {};
struct Decimal : p::seq<NumberStart, p::star<p::sor<Exponent, p::alnum, p::seq<p::one<'.'>, p::digit>>>> {};
struct Number : p::seq<p::opt<p::one<'-'>>, p::sor<Hexadecimal, Decimal>> {};

struct Escape : p::seq<p::one<'\\'>, p::any> {};
template <char q, class Special>
struct Delimited : p::sor<p::seq<p::three<q>, p::until<p::three<q>, p::sor<Special, p::any>>>,
                          p::seq<p::one<q>, p::until<p::one<q>, p::sor<Special, p::not_one<'\n', '\r'>>>>> {};
template <class Special>
struct Quotes : p::sor<Delimited<'"', Special>, Delimited<'\'', Special>> {};
struct Quoted : p::seq<p::opt<p::one<'b', 'B'>>, p::sor<p::seq<p::one<'r', 'R'>, Quotes<p::failure>>, Quotes<Escape>>> {
};

struct Identifier : p::identifier {};
struct Backquoted : p::seq<p::one<'`'>, p::plus<p::sor<p::alnum, p::one<'_', '.', '-', '/', ' '>>>, p::one<'`'>> {};

struct Expr;
template <class Item, char end>
struct Items
    : p::seq<
          p::opt<p::not_at<p::one<end>>, Item, p::star<Token<','>, p::not_at<p::one<end>>, Item>, p::opt<Token<','>>>,
          Require<end>, Close> {};

template <Op op, std::size_t adopted>
struct Call
    : p::seq<p::at<Identifier, Blank, p::one<'('>>, Open<Identifier, op, adopted>, Token<'('>, Items<Expr, ')'>> {};
struct OptionalEntry : Open<p::one<'?'>, Op::optional_entry> {};
struct Element : p::sor<p::seq<OptionalEntry, Expr, Close>, Expr> {};
struct Entry : p::seq<p::sor<OptionalEntry, Open<p::success, Op::entry>>, Expr, Require<':'>, Expr, Close> {};
struct Primary
    : p::sor<p::seq<Open<Number, Op::number>, Close>, p::seq<Open<Quoted, Op::quoted>, Close>, Call<Op::call, 0>,
             p::seq<Open<Identifier, Op::name>, Close>, p::seq<Open<p::one<'('>, Op::group>, Expr, Require<')'>, Close>,
             p::seq<Open<p::one<'['>, Op::list>, Items<Element, ']'>>,
             p::seq<Open<p::one<'{'>, Op::map>, Items<Entry, '}'>>, p::seq<p::at<p::one<'"', '\''>>, MissingQuote>,
             MissingOperand> {};

template <Op op>
struct Field : p::sor<p::seq<Open<p::sor<Identifier, Backquoted>, op, 1>, Close>, MissingField> {};
struct Dot : p::seq<Token<'.'>,
                    p::sor<Call<Op::method, 1>, p::seq<Token<'?'>, Field<Op::optional_select>>, Field<Op::select>>> {};
struct Index
    : p::seq<p::sor<Open<p::seq<Token<'['>, p::one<'?'>>, Op::optional_index, 1>, Open<p::one<'['>, Op::index, 1>>,
             Expr, Require<']'>, Close> {};
struct Member : p::seq<Primary, p::star<p::sor<Dot, Index>>> {};

// A minus sign belongs to a number, so that the smallest int can be written.
struct Prefix : p::sor<p::one<'!'>, p::seq<p::one<'-'>, p::not_at<NumberStart>>> {};
struct Unary : p::sor<p::seq<Open<Prefix, Op::call>, Unary, Close>, Member> {};

template <class Operator, class Operand>
struct Binary : p::seq<Operand, p::star<Open<Operator, Op::call, 1>, Operand, Close>> {};
struct Product : Binary<p::one<'*', '/', '%'>, Unary> {};
struct Sum : Binary<p::one<'+', '-'>, Product> {};
struct Comparison
    : p::sor<p::seq<p::one<'<', '>', '=', '!'>, p::one<'='>>, p::one<'<', '>'>, p::keyword<'i', 'n'>, Assignment> {};
struct Relation : Binary<Comparison, Sum> {};

template <char c, Op op, class Operand>
struct Chain : p::seq<Operand, p::opt<Open<p::two<c>, op, 1>, Operand, p::star<Token<c, c>, Operand>, Close>> {};
struct And : Chain<'&', Op::logical_and, Relation> {};
struct Or : Chain<'|', Op::logical_or, And> {};
struct Expr : p::seq<Or, p::opt<Open<p::one<'?'>, Op::conditional, 1>, Or, Require<':'>, Expr, Close>> {};
struct Source : p::seq<Blank, Expr, p::sor<p::eof, MissingEnd>> {};

template <class Rule>
struct Action : p::nothing<Rule> {};

template <class Rule, Op op, std::size_t adopted>
struct Action<Start<Rule, op, adopted>> {
  static void apply(const auto& in, TreeBuilder& tree) { tree.open(op, in.string_view(), adopted); }
};

template <>
struct Action<Close> {
  static void apply0(TreeBuilder& tree) { tree.close(); }
};

template <char c>
struct Action<MissingCharacter<c>> {
  static void apply(const auto& in, TreeBuilder&) { throw SyntaxError{in.begin(), std::string("expected ") + c}; }
};

template <>
struct Action<MissingOperand> {
  static void apply(const auto& in, TreeBuilder&) { throw SyntaxError{in.begin(), "expected a value or a name"}; }
};

template <>
struct Action<MissingField> {
  static void apply(const auto& in, TreeBuilder&) { throw SyntaxError{in.begin(), "expected the name of a field"}; }
};

template <>
struct Action<MissingQuote> {
  static void apply(const auto& in, TreeBuilder&) { throw SyntaxError{in.begin(), "the string has no closing quote"}; }
};

template <>
struct Action<MissingEnd> {
  static void apply(const auto& in, TreeBuilder&) {
    throw SyntaxError{in.begin(), "expected an operator or the end of the expression"};
  }
};

template <>
struct Action<Assignment> {
  static void apply(const auto& in, TreeBuilder&) { throw SyntaxError{in.begin(), "= is not an operator; use =="}; }
};

}  // namespace grammar
}  // namespace

Result<Node> parse(std::string_view source) {
  TreeBuilder tree(source);
  tao::pegtl::memory_input<tao::pegtl::tracking_mode::lazy> input(source.data(), source.size(), "");
  try {
    tao::pegtl::parse<grammar::Source, grammar::Action>(input, tree);
  } catch (const SyntaxError& error) {
    return error_at(source, static_cast<std::size_t>(error.position - source.data()), error.problem);
  }
  return tree.root();
}

}  // namespace hansa::cel
