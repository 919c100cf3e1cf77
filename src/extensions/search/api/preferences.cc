#include "extensions/search/api/preferences.h"

#include <algorithm>
#include <string>
#include <utility>

namespace hansa::api::search {

io::Task<Result<http::Response>> toggle_mark(Call& call, hansa::search::Search& search,
                                             accounts::Preferences& preferences) {
  const auto action = call.request.query.get("action");
  const auto name = call.request.query.get("repo");
  if ((action != "toggleStar" && action != "toggleBookmark") || !name) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         "send the parameters action, which is toggleStar or toggleBookmark, and repo");
  }
  const auto mark = action == "toggleStar" ? accounts::Mark::star : accounts::Mark::bookmark;
  const Error unknown = make_error(ErrorCode::not_found, Subject::repository, "no such repository");
  const auto repository = oci::RepositoryName::parse(*name);
  if (!repository) co_return unknown;

  const std::string& user = call.access.identity().user;
  HANSA_CO_TRY(const auto session, co_await search.open(call.access));
  HANSA_CO_TRY(const accounts::Marks marks, preferences.marks_of(user));
  // A user has a limited number of marks, so one must be removable after its repository is gone or hidden.
  if (!std::ranges::binary_search(mark == accounts::Mark::star ? marks.stars : marks.bookmarks, repository->text())) {
    const auto found = co_await session->repository(repository->text(), {.newest_image = false});
    if (!found) {
      const ErrorCode code = found.error().code;
      co_return code == ErrorCode::denied || code == ErrorCode::not_found ? unknown : found.error();
    }
  }
  HANSA_CO_CHECK(co_await preferences.toggle(user, mark, *repository));
  co_return http::Response{};
}

}  // namespace hansa::api::search
