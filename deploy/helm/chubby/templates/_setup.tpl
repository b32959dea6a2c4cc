{{/* The pod that makes the cell, and a directory for each application. It may run any number of
times, and may be interrupted anywhere. */}}
{{- define "chubby.setup" -}}
restartPolicy: OnFailure
{{ include "chubby.administrator" . }}
    command: [sh, -ec]
    args:
      - |
        {{- if .Values.awaitRestore }}
        echo 'awaitRestore: this Job fails until you run `chubby cell init --from-backup`'
        chubby status
        {{- else }}
        chubby cell init --timeout 10m {{ include "chubby.podServers" . | replace "," " " }}
        {{- end }}
        {{- if .Values.certManager.namespace }}
        root=/ls/$CHUBBY_CELL
        # Applications must stay out of the root. These commands keep an administrator's changes.
        chubby acl init $root "spiffe://$CHUBBY_CELL/client/*" --read clients-of-the-cell --write clients-of-the-cell --change administer
        chubby acl init $root/ns --read administer --write administer --change administer
        {{- range .Values.applications }}
        chubby acl init $root/ns/{{ . }} "spiffe://$CHUBBY_CELL/ns/{{ . }}/*" --read ns-{{ . }} --write ns-{{ . }} --change administer
        {{- end }}
        {{- end }}
        {{- if .Values.gateway.enabled }}
        # The gateways cannot start before this. In the cell's root they could make their znodes
        # before it has ACLs.
        chubby acl init /ls/$CHUBBY_CELL/gateway "spiffe://$CHUBBY_CELL/gateway/kubernetes" --read gateway --write gateway --change administer
        {{- if .Values.gateway.httpSecret }}
        chubby acl init /ls/$CHUBBY_CELL/claims "spiffe://$CHUBBY_CELL/gateway/kubernetes" --read claims --write claims --change administer
        {{- end }}
        {{- end }}
        {{- if .Values.monitoring.tls }}
        # Prometheus is added to the principals with the role `look`. Status 2 means that there are none.
        look=$(chubby cat /ls/$CHUBBY_CELL/acl/look) || [ $? = 2 ]
        monitoring=spiffe://$CHUBBY_CELL/monitoring/kubernetes
        case $look in
        *"$monitoring"*) ;;
        *) printf '%s\n' ${look:+"$look"} "$monitoring" | chubby put /ls/$CHUBBY_CELL/acl/look ;;
        esac
        {{- end }}
        # A cell from version 0.4.0 moves from its pods' names to their Services. Status 2 means
        # that a replica is not a member yet; the resize adds it with its Service's name.
        {{- range $i := until (int .Values.replicas) }}
        {{- $host := printf "chubby-%d.%s.svc" $i $.Release.Namespace }}
        chubby member address {{ add1 $i }} {{ $host }}:7401 {{ $host }}:7501{{ if ge $i 3 }} || [ $? = 2 ]{{ end }}
        {{- end }}
{{- end }}
