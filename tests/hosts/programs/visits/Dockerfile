# SPDX-License-Identifier: Apache-2.0
# BusyBox, psql and the libraries that it loads.
FROM localhost/postgres AS whole
RUN psql=/usr/lib/postgresql/15/bin/psql && mkdir /slim && \
    tar -ch $psql /bin/busybox $(LD_TRACE_LOADED_OBJECTS=1 $psql | grep -o '/[^ ]*') | tar -x -C /slim && \
    mv /slim$psql /slim/bin && chroot /slim /bin/busybox --install -s /bin

FROM scratch
COPY --from=whole /slim /
COPY visit.sh /www/cgi-bin/visit
CMD ["httpd", "-f", "-p", "0.0.0.0:8000", "-h", "/www"]
