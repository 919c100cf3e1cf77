// Sql runs one statement of the index file with its parameters, which are integers, texts or ConstBytes. The methods
// fail with the errors of SQLite.
//
// Thread safety: like the connection, which must outlive the object.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "extensions/search/rows.h"

namespace hansa::search {

class Sql {
 public:
  using Row = meta::sqlite::Statement;
  explicit Sql(meta::sqlite::Connection& connection) : connection_(connection) {}

  Result<void> run(std::string_view sql, const auto&... values) {
    HANSA_TRY(auto statement, bound(sql, values...));
    return statement.run();
  }
  // Calls `visit` with each row, until that fails.
  Result<void> each(std::string_view sql, const auto& visit, const auto&... values) {
    HANSA_TRY(auto statement, bound(sql, values...));
    return for_each_row(statement, visit);
  }
  // Returns the first column of the first row, or nullopt if there is no row or the value is NULL.
  Result<std::optional<std::int64_t>> number(std::string_view sql, const auto&... values) {
    HANSA_TRY(Row statement, bound(sql, values...));
    HANSA_TRY(const bool found, statement.step());
    return found && !statement.column_null(0) ? std::optional(statement.column_int(0)) : std::nullopt;
  }
  // Returns the first column of all rows, which is a text or a blob.
  Result<std::vector<std::string>> texts(std::string_view sql, const auto&... values) {
    std::vector<std::string> found;
    const auto add = [&found](const Row& row) -> Result<void> {
      found.emplace_back(as_text(row.column_blob(0)));
      return {};
    };
    HANSA_RETURN_IF_ERROR(each(sql, add, values...));
    return found;
  }
  meta::sqlite::Connection& connection() { return connection_; }

 private:
  Result<Row> bound(std::string_view sql, const auto&... values) {
    HANSA_TRY(Row statement, connection_.prepare(sql));
    [[maybe_unused]] int index = 0;
    (bind_value(statement, ++index, values), ...);
    return statement;
  }
  template <class T>
  static void bind_value(Row& statement, int index, const T& value) {
    if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      statement.bind(index, static_cast<std::int64_t>(value));
    } else {
      statement.bind(index, value);
    }
  }

  meta::sqlite::Connection& connection_;
};

}  // namespace hansa::search
