{{/* The pod that makes the cell, and a directory for each application. It may run any number of
times, and may be interrupted anywhere. */}}
{{- define "chubby.setup" -}}
restartPolicy: OnFailure
{{ include "chubby.administrator" . }}
    command: [sh, -ec]
    args:
      - |
        chubby cell init --timeout 10m {{ include "chubby.podServers" . | replace "," " " }}
        {{- if .Values.certManager.namespace }}
        root=/ls/$CHUBBY_CELL
        # This comes first, or it would inherit the root's ACLs.
        chubby mkdir -p $root/acl
        # Applications must stay out of the root. What an administrator has chosen for it stays.
        acls=$(chubby acl get --json $root)
        case $acls in *'"write": ""'*)
            chubby put $root/acl/clients-of-the-cell "spiffe://$CHUBBY_CELL/client/*"
            chubby acl set $root --read clients-of-the-cell --write clients-of-the-cell --change administer
        esac
        chubby mkdir -p $root/ns
        chubby acl set $root/ns --read administer --write administer --change administer
        for name in {{ join " " .Values.applications }}; do
            chubby put $root/acl/ns-$name "spiffe://$CHUBBY_CELL/ns/$name/*"
            chubby mkdir -p $root/ns/$name
            chubby acl set $root/ns/$name --read ns-$name --write ns-$name --change administer
        done
        {{- end }}
        {{- if .Values.gateway.enabled }}
        # The gateways cannot start before this. In the cell's root they could make their znodes
        # before it has ACLs.
        chubby mkdir -p /ls/$CHUBBY_CELL/gateway
        {{- if .Values.certManager.namespace }}
        chubby put $root/acl/gateway "spiffe://$CHUBBY_CELL/gateway/kubernetes"
        chubby acl set $root/gateway --read gateway --write gateway --change administer
        {{- end }}
        {{- end }}
        # A cell from version 0.4.0 moves from its pods' names to their Services. This comes last,
        # when every replica is a member.
        {{- range $i := until (int .Values.replicas) }}
        {{- $host := printf "chubby-%d.%s.svc" $i $.Release.Namespace }}
        chubby member address {{ add1 $i }} {{ $host }}:7401 {{ $host }}:7501
        {{- end }}
{{- end }}
