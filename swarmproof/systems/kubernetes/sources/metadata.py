"""Sorts the annotations of Services and Ingresses, and the labels and annotations of a Namespace.

An unknown key may restrict access, so it cannot be omitted. It may also name the real stack's load balancer, so it
cannot be copied. It is therefore undecided, and a gap in the lists below costs a refusal or an address, not safety.
"""

from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from typing import Final, NamedTuple


def _patterns(prefix: str, names: str) -> tuple[str, ...]:
    return tuple(prefix + name for name in names.split())


#: Bookkeeping, and requests for further names, certificates or traffic.
_OMITTED: Final = _patterns(
    "",
    """description name app.kubernetes.io/* kubernetes.io/metadata.name kubernetes.io/description
    kubernetes.io/change-cause kubectl.kubernetes.io/* *config.kubernetes.io/* helm.sh/* meta.helm.sh/* kompose.*
    argocd.argoproj.io/* *.fluxcd.io/* prometheus.io/* swarmproof/* cloud.google.com/neg-status
    external-dns.alpha.kubernetes.io/* cert-manager.io/* acme.cert-manager.io/* kubernetes.io/tls-acme
    */server-alias */from-to-www-redirect nginx.ingress.kubernetes.io/mirror-* traefik.*/router.tls.certresolver
    traefik.*/router.tls.domains.* service.beta.kubernetes.io/aws-load-balancer-name
    service.beta.kubernetes.io/azure-dns-label-name alb.ingress.kubernetes.io/load-balancer-name""",
)
#: Settings of a Service that apply within the cluster, whatever its type.
IN_CLUSTER: Final = _patterns("", "service.kubernetes.io/topology-* networking.istio.io/exportTo config.linkerd.io/*")
#: Settings of a cloud's load balancer that take nothing away from another one.
BALANCER: Final = (
    *_patterns("service.beta.kubernetes.io/", "load-balancer-source-ranges *-internal azure-allowed-*"),
    *_patterns("service.beta.kubernetes.io/azure-", "load-balancer-internal-subnet deny-all-except-*"),
    *_patterns(
        "service.beta.kubernetes.io/aws-load-balancer-",
        """scheme type nlb-target-type subnets security-groups extra-security-groups security-group-prefix-lists ssl-*
        backend-protocol proxy-protocol healthcheck-* connection-* cross-zone-* target-group-attributes""",
    ),
    *_patterns("", "networking.gke.io/load-balancer-type cloud.google.com/load-balancer-type"),
    *_patterns(
        "alb.ingress.kubernetes.io/",
        """scheme target-type subnets inbound-cidrs security-groups security-group-prefix-lists listen-ports auth-*
        certificate-arn ssl-* mutual-authentication waf* backend-protocol* healthcheck-* success-codes""",
    ),
)
NAMESPACE: Final = _patterns(
    "",
    """pod-security.kubernetes.io/* istio-injection istio.io/* linkerd.io/inject config.linkerd.io/* kuma.io/*
    scheduler.alpha.kubernetes.io/* openshift.io/node-selector""",
)
#: These controllers apply an annotation to the object's hosts, which are renamed. `_BEYOND_HOSTS` has the exceptions.
_CONTROLLERS: Final = _patterns("", "nginx.ingress.kubernetes.io/* traefik.* haproxy.*")
_BEYOND_HOSTS: Final = _patterns("*", "alias* canary* snippet* redirect* mirror*")
_REQUESTS: Final = (
    *_patterns("kubernetes.io/ingress.", "class allow-http"),
    *_patterns("*/", "ssl-redirect* force-ssl-redirect auth-signin-redirect-param proxy-redirect-*"),
)


class Sorted(NamedTuple):
    copied: dict[str, str]
    undecided: list[str]


class Choices(NamedTuple):
    """The plan's keys of the same names."""

    expose: bool = False
    safe_to_copy: Collection[str] = ()
    safe_to_omit: Collection[str] = ()

    def sort(self, given: Mapping[str, str] | None, known: Collection[str], *, is_routed: bool = False) -> Sorted:
        """`known`: patterns of the keys to copy. `is_routed`: whether an Ingress controller reads the object."""
        result = Sorted({}, [])
        for key, value in (given or {}).items():
            if key in self.safe_to_copy:
                result.copied[key] = value
            elif key in self.safe_to_omit or matches(key, _OMITTED):
                continue
            elif matches(key, known) or (is_routed and _affects_only_requests(key)):
                result.copied[key] = value
            else:
                result.undecided.append(key)
        return result


def matches(key: str, patterns: Collection[str]) -> bool:
    return any(fnmatchcase(key, pattern) for pattern in patterns)


def _affects_only_requests(key: str) -> bool:
    return matches(key, _REQUESTS) or (matches(key, _CONTROLLERS) and not matches(key, _BEYOND_HOSTS))
