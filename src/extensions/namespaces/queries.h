// The handlers that only read. See caller.h.
#pragma once

#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/requests.h"
#include "host/api/admin/serve.h"

namespace hansa::namespaces {

api::Reply<answers::NamespacePage> list_namespaces(const Request& request, const requests::NamespacePage& sent);
api::Reply<answers::Namespace> get_namespace(const Request& request);
api::Reply<answers::RepositoryPage> list_repositories(const Request& request,
                                                      const requests::NamespaceRepositoryPage& sent);
// REQUIRES: check_owner() has passed.
api::Reply<answers::RobotList> list_robots(const Request& request);
// REQUIRES: check_may_manage() has passed.
api::Reply<answers::RetentionPreview> show_retention(const Request& request, const requests::RetentionProposal& sent);

// Returns the namespace as a caller with `role` may see it.
Result<answers::Namespace> namespace_answer(const Request& request, const Namespace& record, auth::Role role);
answers::Robot robot_answer(const Request& request, const Outcome::Robot& robot);
answers::DescribedRepository repository_answer(const oci::RepositoryName& repository, const Description& description);

}  // namespace hansa::namespaces
